package workloads

import "github.com/oomfleet/oomfleet/proto"

// defaultPasses is how often ESMFold runs its trunk when num_recycles is not given.
const defaultPasses = 4

// WithDefaultRecycles returns the model of a script that does not set num_recycles.
func (m Model) WithDefaultRecycles() *Model {
	m.passes = defaultPasses
	return &m
}

// WithPadding returns the model of ESMFold on batches of unequal proteins, for
// which the language model needs an attention mask.
func (m Model) WithPadding() *Model {
	m.padded = m.Workload == ESMFold
	return &m
}

// WithEveryChunk returns the model whose programs have all the operations of a real run.
// They need the same memory as the usual ones, but take longer to replay.
func (m Model) WithEveryChunk() *Model {
	m.everyChunk = true
	return &m
}

// ResidueMargin bounds how much more ESMFold2 needs for any protein than for as many
// tryptophans. Those have the most atoms, but other sizes fragment the cache differently,
// by up to about one pair tensor. TestResidueMarginCoversOtherProteins checks the bound.
func (m *Model) ResidueMargin(seqLen, batch int) proto.Bytes {
	if m.Workload != ESMFold2 {
		return 0
	}
	pairTensor := float64(seqLen) * float64(seqLen) * float64(1024+256*batch) // exact up to maxSize
	return (64*proto.MiB + proto.Bytes(min(pairTensor, maxSize))).RoundUp(proto.DefaultStep)
}
