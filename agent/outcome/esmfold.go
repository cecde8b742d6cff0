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

// SkippedProteins counts the sequences that esm-fold left out.
type SkippedProteins struct {
	inBatches, alone int
	shortest         int // of those that failed alone
}

// Count adds the failures in a compact text.
func (s *SkippedProteins) Count(compact string) {
	for _, m := range esmFoldFailure().FindAllStringSubmatch(compact, -1) {
		n, _ := strconv.Atoi(m[1] + m[2]) // seven digits at most
		if m[1] != "" {
			s.inBatches += n
		} else if s.alone++; s.alone == 1 || n < s.shortest {
			s.shortest = n
		}
	}
}

// Total returns how many sequences were left out.
func (s SkippedProteins) Total() int { return s.inBatches + s.alone }

// Reading returns the advice for them.
func (s SkippedProteins) Reading() Reading {
	noun := "sequences"
	if s.Total() == 1 {
		noun = "sequence"
	}
	says := fmt.Sprintf("esm-fold ran out of GPU memory and wrote no structure for %d %s, even if it exited with 0.",
		s.Total(), noun)
	if s.inBatches > 0 {
		says += fmt.Sprintf(" %d failed in batches: lower --max-tokens-per-batch (0 folds one sequence at a time).", s.inBatches)
	}
	if s.alone > 0 && s.shortest < shortProtein {
		says += fmt.Sprintf(" Single sequences failed from length %d, which needs little more than the weights (8 GiB), so chunks will not help: check nvidia-smi for other processes, or use a larger card.", s.shortest)
	} else if s.alone > 0 {
		says += fmt.Sprintf(" Single sequences failed from length %d: rerun them with --chunk-size 64, and if that fails too, use a larger card or split them into shorter domains.", s.shortest)
	}
	return Reading{Kind: KindNoSize, Where: InESMFold, Says: says}
}

func readESMFold(f Folded) (Reading, bool) {
	var s SkippedProteins
	if f.Has(esmFoldWords) {
		s.Count(f.Compact)
	}
	if s.Total() == 0 {
		return Reading{}, false
	}
	return s.Reading(), true
}
