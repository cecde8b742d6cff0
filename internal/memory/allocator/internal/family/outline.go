package family

import (
	"iter"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// DistinctScenarios is Scenarios without those that need the same as an earlier one. Many differ only in
// small temporary tensors, or in what is freed when the job ends. The programs are only for replays and sweeps.
func (f *Family) DistinctScenarios(seqLen, batch, chunk int) iter.Seq2[*Program, error] {
	return func(yield func(*Program, error) bool) {
		var previous *Program // it is outlined only if another follows
		seen := map[caching.Fingerprint]bool{}
		for program, err := range f.sharedScenarios(seqLen, batch, chunk) {
			if previous != nil && err == nil {
				if len(seen) == 0 {
					seen[caching.FingerprintOf(previous)] = true
				}
				o := caching.FingerprintOf(program)
				if seen[o] {
					continue
				}
				seen[o] = true
			}
			if previous = program; !yield(program, err) {
				return
			}
		}
	}
}
