package diff

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
)

// Options are the choices of a comparison; the zero value is the default.
type Options struct {
	// Margin is the difference that does not matter; 0 is 16 MiB, and a
	// negative one is refused.
	Margin proto.Bytes
	// Confidence is the rate at which the whole of the verdicts should hold;
	// 0 is 0.95.
	Confidence float64
	// Card is the memory of the card that jobs run on; 0 asks about none.
	Card proto.Bytes
}

// mostConfident is what fit.Compare takes at the most.
const mostConfident = 0.999

// Sweeps compares two sweeps, or two drivers of one, cell by cell and group by
// group. It fails with ErrInput alone.
func Sweeps(before, after Side, o Options) (Document, error) {
	if o.Margin < 0 || o.Card < 0 {
		return Document{}, refuse("the margin and the card's memory cannot be negative")
	}
	if o.Confidence != 0 && !(o.Confidence >= 0.5 && o.Confidence <= mostConfident) {
		return Document{}, refuse("confidence %v is not between 0.5 and %v", o.Confidence, mostConfident)
	}
	o.Margin = cmp.Or(o.Margin, fit.DefaultMargin)
	o.Confidence = cmp.Or(o.Confidence, 0.95)
	a, err := check(before)
	if err != nil {
		return Document{}, err
	}
	b, err := check(after)
	if err != nil {
		return Document{}, err
	}
	if err := together(a, b); err != nil {
		return Document{}, err
	}
	if a.stack == b.stack && a.Report.Matrix.ID == b.Report.Matrix.ID {
		return Document{}, refuse("both sides are the same: %s under driver %s", a.Name, a.stack.Driver)
	}
	d, err := compareSides(a, b, o, grouped(a, b))
	if err != nil || d.Verdict != proto.VerdictSame || !wasLeftUndecided(a, b) {
		return d, err
	}
	groups := grouped(a, b)
	for _, pairs := range groups {
		for i := range pairs {
			pairs[i].awaitsRepeats = true
		}
	}
	return compareSides(a, b, o, groups)
}

// wasLeftUndecided reports whether a fleet has stored that two sweeps need more runs. Releases up to 0.8.0 said so even
// of equal recordings, and an upgrade must not close the rollout that they opened.
func wasLeftUndecided(before, after side) bool {
	stored := cmp.Or(after.Report.Rollout, &proto.Rollout{}).Verdict
	return stored != nil && stored.Verdict == proto.VerdictNeedMore && stored.Base == before.Report.Matrix.ID
}

func compareSides(a, b side, o Options, groups [][]pair) (Document, error) {
	d := Document{Before: a.stack, After: b.stack, Groups: []Group{}, Cells: []Cell{}, Unpaired: append(unpaired(a, b, "before"), unpaired(b, a, "after")...), Repeat: []Repeat{},
		Basis: Basis{Origin: b.origin, QuotaKind: a.kind, Step: a.step, Margin: o.Margin, Confidence: o.Confidence, RecordingsOnly: a.Torch != ""}}
	each := shared(o.Confidence, groups, &d.Basis)
	for _, pairs := range groups {
		if err := d.group(pairs, each); err != nil {
			return Document{}, err
		}
	}
	d.shareContext(groups)
	d.conclude()
	d.Jobs = jobs(d.Cells, o.Card)
	if isForecast(a, b) {
		d.Summary, d.Repeat = d.Summary+" (forecast)", []Repeat{} // repeats run in one origin
	}
	d.writeReport(a, b, groups)
	d.nameJobChange(a, b, groups)
	return d, nil
}

// pair is a cell that both sides have.
type pair struct {
	before, after proto.CellReport
	// awaitsRepeats says that equal recordings do not settle it.
	awaitsRepeats bool
}

// grouped are the pairs of each group, all in the order of tables.
func grouped(a, b side) [][]pair {
	byGroup := map[key][]pair{}
	for _, before := range slices.SortedFunc(maps.Values(a.cells), compareCells) {
		k := keyOf(before)
		if after, ok := b.cells[k]; ok {
			k.seqLen, k.batch = 0, 0
			before.Variant = cmp.Or(after.Variant, before.Variant) // one sweep may have fewer variants
			after.Variant = before.Variant
			byGroup[k] = append(byGroup[k], pair{before: keepResult(before), after: keepResult(after)})
		}
	}
	return slices.SortedFunc(maps.Values(byGroup), func(x, y []pair) int { return compareCells(x[0].before, y[0].before) })
}

// keepResult drops the recordings of a cell that was cancelled before it had a boundary. No amount rests on those, so
// neither may a verdict.
func keepResult(c proto.CellReport) proto.CellReport {
	if c.State == proto.CellCancelled && c.Boundary.Boundary == 0 {
		c.Recordings = nil
		c.PeakAllocated = 0
		c.PeakReserved = 0
		c.ProcessPeak = 0
	}
	return c
}

func compareCells(a, b proto.CellReport) int {
	return cmp.Or(a.Workload.CompareVariants(b.Workload), cmp.Compare(a.ChunkSize, b.ChunkSize),
		cmp.Compare(proto.EnvString(a.Env), proto.EnvString(b.Env)), cmp.Compare(a.Batch, b.Batch), cmp.Compare(a.SeqLen, b.SeqLen),
		cmp.Compare(a.ID, b.ID))
}

// unpaired are the cells of one side alone.
func unpaired(has, lacks side, only string) []Unpaired {
	out := []Unpaired{}
	for _, c := range slices.SortedFunc(maps.Values(has.cells), compareCells) {
		if _, ok := lacks.cells[keyOf(c)]; !ok {
			out = append(out, Unpaired{Cell: nameOf(c), Only: only})
		}
	}
	return out
}

// shared divides the error that is allowed among the groups (Bonferroni); fit
// divides each share among the terms and cells of its group (Holm).
func shared(confidence float64, groups [][]pair, basis *Basis) float64 {
	judged := len(lists.Keep(groups, func(pairs []pair) bool { return slices.ContainsFunc(pairs, pair.recorded) }))
	basis.Correction = "Holm, over the terms and cells of a group"
	if judged < 2 {
		return confidence
	}
	basis.Correction += fmt.Sprintf("; Bonferroni, over %d groups", judged)
	each := 1 - (1-confidence)/float64(judged)
	if each > mostConfident {
		basis.Notes = append(basis.Notes, fmt.Sprintf("%d groups of cells were compared, each at the highest supported confidence of %v, so the chance of a wrong verdict is slightly higher than requested", judged, mostConfident))
		return mostConfident
	}
	return each
}

// sharesMeasurement reports whether both sides show the same runs. Those of two fleets differ at least in their times.
func (p pair) sharesMeasurement() bool {
	return p.before.ID != "" && p.before.ID == p.after.ID && p.before.Measurement == p.after.Measurement && p.before.GPUSeconds == p.after.GPUSeconds &&
		p.before.Boundary.Boundary == p.after.Boundary.Boundary && slices.Equal(p.before.Recordings, p.after.Recordings)
}

// recorded reports whether both sides of a pair have recordings.
func (p pair) recorded() bool { return len(points(p.before)) > 0 && len(points(p.after)) > 0 }

// points are a cell's recordings as fit takes them. A document without the
// list has the peaks of one.
func points(c proto.CellReport) []fit.Point {
	recordings := c.Recordings
	if len(recordings) == 0 && (c.PeakAllocated > 0 || c.PeakReserved > 0 || c.ProcessPeak > 0) {
		recordings = []proto.Recording{{PeakAllocated: c.PeakAllocated, PeakReserved: c.PeakReserved, ProcessPeak: c.ProcessPeak}}
	}
	return lists.Map(recordings, func(r proto.Recording) fit.Point {
		return fit.Point{SeqLen: c.SeqLen, Batch: c.Batch, Allocated: int64(r.PeakAllocated), Reserved: int64(r.PeakReserved),
			Process: int64(r.ProcessPeak), Weights: int64(r.Weights), Context: int64(r.Context), LoadedReserved: int64(r.LoadedReserved)}
	})
}

// compareGroup asks fit about the pairs that were recorded on both sides; ok is
// false where none was.
func compareGroup(pairs []pair, o fit.CompareOptions, basis Basis) (c fit.Comparison, ok bool, err error) {
	limits := fit.Process
	if basis.QuotaKind == proto.QuotaAllocator {
		limits = fit.Reserved
	}
	var before, after fit.Side
	for _, p := range pairs {
		if !p.recorded() {
			continue
		}
		before.Points = append(before.Points, points(p.before)...)
		after.Points = append(after.Points, points(p.after)...)
		if !p.edgesKnown() {
			continue
		}
		at := fit.CellBoundary{SeqLen: p.before.SeqLen, Batch: p.before.Batch, Step: int64(basis.Step), Limits: limits}
		at.Boundary = int64(p.before.Boundary.Boundary)
		before.Boundaries = append(before.Boundaries, at)
		at.Boundary = int64(p.after.Boundary.Boundary)
		after.Boundaries = append(after.Boundaries, at)
	}
	if len(before.Points) == 0 {
		return c, false, nil
	}
	c, err = fit.Compare(before, after, o)
	if errors.Is(err, fit.ErrBadPoint) || errors.Is(err, fit.ErrNothingToCompare) {
		return c, false, refuse("%v", err)
	}
	return c, err == nil, err
}

// certified reports whether test runs have confirmed both boundaries.
func (p pair) certified() bool {
	return p.before.State == proto.CellCertified && p.after.State == proto.CellCertified && p.edgesKnown()
}

// isExact reports whether a pair can be compared without an estimate of its noise. Test runs or equal recordings show
// that a cell repeats its allocations, and an edit of a job need not change its cells alike, as a driver does.
func (p pair) isExact() bool {
	isOfTwoVersions := !p.before.Workload.Equal(p.after.Workload) && p.recorded() && p.edgesKnown()
	return p.certified() || p.hasEqualRecordings() || isOfTwoVersions
}

// hasEqualRecordings reports whether all recordings of both sides have the same peaks. Those of the process may differ
// by one step of NVML's readings.
func (p pair) hasEqualRecordings() bool {
	all := slices.Concat(points(p.before), points(p.after))
	return p.recorded() && !p.awaitsRepeats && !slices.ContainsFunc(all, func(run fit.Point) bool {
		outside := run.Process - all[0].Process
		hasOtherPeaks := run.Allocated != all[0].Allocated || run.Reserved != all[0].Reserved
		return hasOtherPeaks || max(outside, -outside) > int64(proto.DefaultStep)
	})
}

// edgesKnown reports whether both boundaries are known, with their bands: an
// edge that a bisection found may be any of several.
func (p pair) edgesKnown() bool {
	return p.before.Boundary.Boundary > 0 && p.after.Boundary.Boundary > 0 && p.before.BandsKnown && p.after.BandsKnown
}
