package outcome

import (
	"fmt"
	"strconv"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// esm-fold catches PyTorch's error, logs one of these in its place and goes on.
const esmFoldWords = "failed(cudaoutofmemory)"

var esmFoldFailure = lazyregexp.New(`failed\(cudaoutofmemory\)(?:topredictbatchofsize([0-9]{1,6})|onsequence.*?oflength([0-9]{1,7})(?:\.|$))`)

// shortProtein is the length below which activations take less than 300 MiB.
const shortProtein = 128

// skippedProteins counts the sequences that esm-fold left out.
type skippedProteins struct {
	inBatches, alone int
	shortest         int // of those that failed alone
}

func (s *skippedProteins) count(compact string) {
	for _, m := range esmFoldFailure().FindAllStringSubmatch(compact, -1) {
		n, _ := strconv.Atoi(m[1] + m[2]) // seven digits at most
		if m[1] != "" {
			s.inBatches += n
		} else if s.alone++; s.alone == 1 || n < s.shortest {
			s.shortest = n
		}
	}
}

func (s skippedProteins) total() int { return s.inBatches + s.alone }

func (s skippedProteins) reading() Reading {
	noun := "sequences"
	if s.total() == 1 {
		noun = "sequence"
	}
	says := fmt.Sprintf("esm-fold ran out of GPU memory and wrote no structure for %d %s, even if it exited with 0.", s.total(), noun)
	if s.inBatches > 0 {
		says += fmt.Sprintf(" %d failed in batches: lower --max-tokens-per-batch (0 folds one sequence at a time).", s.inBatches)
	}
	if s.alone > 0 && s.shortest < shortProtein {
		says += fmt.Sprintf(" Single sequences failed from length %d, which needs little more than the weights (8 GiB), so chunks will not help: check nvidia-smi for other processes, or use a larger card.", s.shortest)
	} else if s.alone > 0 {
		says += fmt.Sprintf(" Single sequences failed from length %d: rerun them with --chunk-size 64, and if that fails too, use a larger card or split them into shorter domains.", s.shortest)
	}
	return Reading{Kind: KindNoSize, Where: InESMFold, says: says}
}

func readESMFold(f folded) (Reading, bool) {
	var s skippedProteins
	if f.has(esmFoldWords) {
		s.count(f.compact)
	}
	if s.total() == 0 {
		return Reading{}, false
	}
	return s.reading(), true
}
