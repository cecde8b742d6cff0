package outcome

import "github.com/oomfleet/oomfleet/internal/base/lazyregexp"

// The table of torch.cuda.memory_summary(); its first column is the current use.
var (
	summaryOOMs      = lazyregexp.New(`cudaooms:([1-9][0-9]{0,9})`)
	summaryAllocated = lazyregexp.New(`allocatedmemory\|` + looseSize)
	summaryReserved  = lazyregexp.New(`gpureservedmemory\|` + looseSize)
)

// readSummary reads the first table that counts an out-of-memory. That proves no
// failure: the count includes errors that cuDNN or the script handled.
func readSummary(f Folded) (Reading, bool) {
	m := summaryOOMs().FindStringSubmatchIndex(f.Compact)
	if m == nil {
		return Reading{}, false
	}
	r := Reading{Kind: KindMaybe, Says: "PyTorch's memory summary counts out-of-memory errors (" +
		f.Compact[m[2]:m[3]] + "), including any that were caught. "}
	r.Allocated, _ = find(summaryAllocated, f.Compact[m[1]:])
	r.Reserved, _ = find(summaryReserved, f.Compact[m[1]:])
	if unused := orZero(UnusedPart(r)); unused > orZero(r.Reserved)/4 {
		r.Says += unused.InUnits() + " is reserved but unused, which may be fragmentation: try " +
			r.ExpandableSetting() + ". "
	}
	r.Says += "For the failed request, run doctor on the error message itself."
	return r, true
}
