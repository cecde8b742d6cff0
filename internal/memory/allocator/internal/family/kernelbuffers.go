package family

import (
	"math"
	"math/big"
	"slices"
)

// Three of PyTorch's kernels take buffers whose sizes follow no polynomial, and nearly every language model uses them.
// Since their rules are known, a few samples settle them. A guess would be a few MiB off, and that is enough to
// change the fragmentation of a small job by a tenth.

const (
	// tokensPerBlock is how many rows one thread block of a reduction sums, until the blocks fill the GPU: 16 for
	// each of its four rows of threads. See setReduceConfig in ATen/native/cuda/Reduce.cuh.
	tokensPerBlock = 64
	// tokensPerPartialSum is how many rows one thread adds up for the gradient of an embedding. See
	// max_partial_segment in ATen/native/cuda/EmbeddingBackwardKernel.cu.
	tokensPerPartialSum = 10
	// largeVocabulary stands for one that has more words than any recorded step has tokens.
	largeVocabulary = math.MaxInt32
	// maskAlignment is the multiple to which memory-efficient attention pads each row of its mask, in a copy. See
	// preprocess_mask in ATen/native/transformers/attention.cpp.
	maskAlignment = 8
)

// fitKernelBuffer finds the formula of one of these buffers.
func (f sizeFit) fitKernelBuffer() (polynomial, bool) {
	if buffer, ok := f.fitPartialSums(); ok {
		return buffer, true
	}
	if f.role != roleWorkspace {
		return polynomial{}, false
	}
	return f.fitReduction()
}

// fitReduction finds the buffer of a sum over all tokens, such as the gradient of a bias. It has one part for each
// thread block, and stops growing once those fill the GPU. One sample below that size is enough, which is often all
// that a matrix has.
func (s samples) fitReduction() (polynomial, bool) {
	limit := slices.Max(s.sizes)
	smallest := slices.Index(s.sizes, slices.Min(s.sizes))
	pad := padding{Tokens: tokensPerBlock}
	blocks := int64(pad.apply(s.cells[smallest]).seqLen / tokensPerBlock)
	perBlock := s.sizes[smallest] / blocks
	hasStoppedGrowing := limit > s.sizes[smallest] && countEqual(s.sizes)[limit] > 1
	if !hasStoppedGrowing || perBlock == 0 || limit%perBlock != 0 {
		return polynomial{}, false
	}
	perToken := term{monomial{l: 1}, big.NewRat(perBlock, tokensPerBlock)}
	p := polynomial{terms: []term{perToken}, padding: pad, limit: limit}
	return p, s.follow(&p)
}

// countPartialSums returns how many partial sums the gradient of an embedding makes room for: one for each
// word that can occur, and one more for every ten tokens.
func countPartialSums(tokens, vocabulary int) int {
	return tokens/tokensPerPartialSum + min(tokens, vocabulary)
}

// fitPartialSums finds the buffer for the gradient of an embedding, from its width and the vocabulary.
func (s samples) fitPartialSums() (polynomial, bool) {
	least := slices.Min(s.sizes)
	most := slices.Max(s.sizes)
	if least == most {
		return polynomial{}, false
	}
	fewestTokens := s.countTokensAt(least)
	mostTokens := s.countTokensAt(most)

	// If the smallest sample has fewer tokens than there are words, its size must be a whole multiple of the sums.
	// Otherwise two samples give the width, and a third must confirm it.
	widths := []int64{least / int64(countPartialSums(fewestTokens, largeVocabulary))}
	added := mostTokens/tokensPerPartialSum - fewestTokens/tokensPerPartialSum
	if added > 0 && len(countEqual(s.sizes)) > 2 {
		widths = append(widths, (most-least)/int64(added))
	}
	for _, width := range widths {
		vocabulary := int(most/max(1, width)) - mostTokens/tokensPerPartialSum
		if vocabulary >= mostTokens {
			vocabulary = largeVocabulary
		}
		perSum := term{monomial{l: 1}, big.NewRat(width, 1)}
		p := polynomial{terms: []term{perSum}, padding: padding{Vocabulary: vocabulary}}
		if vocabulary > 0 && s.follow(&p) {
			return p, true
		}
	}
	return polynomial{}, false
}

// countTokensAt returns the tokens of the first sample that has this size.
func (s samples) countTokensAt(size int64) int {
	c := s.cells[slices.Index(s.sizes, size)]
	return c.seqLen * c.batch
}

// fitAlignedMask finds the padded copy of a square mask. It is made only at uneven lengths, so a sweep may have just
// one recording of it. That will do, since its element size is all that is not known.
func (s samples) fitAlignedMask() (*product, bool) {
	isUneven := func(c cell) bool { return c.seqLen%maskAlignment != 0 }
	if !slices.ContainsFunc(s.cells, isUneven) {
		return nil, false
	}
	dimensions := []dimension{{Stride: 1}, countBlocks(maskAlignment)}
	for _, batchPower := range []int{1, 0} {
		for _, elementSize := range []int64{2, 4} {
			shape := &product{Bytes: elementSize * maskAlignment, BatchPower: batchPower, Dimensions: dimensions}
			if s.haveShape(shape) {
				return shape, true
			}
		}
	}
	return nil, false
}
