package diff

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
)

// group compares the pairs of one group and adds what came of it.
func (d *Document) group(pairs []pair, confidence float64) error {
	first := pairs[0].before
	g := Group{Workload: first.Workload, ChunkSize: first.ChunkSize, Env: first.Env, Terms: []fit.TermChange{}}
	g.Variant = first.Variant
	if g.Env == nil {
		g.Env = map[string]string{}
	}
	said, ok, err := compareGroup(pairs, fit.CompareOptions{Confidence: confidence, Margin: int64(d.Basis.Margin)}, d.Basis)
	if err != nil {
		return err
	}
	g.Moved, g.Noise, g.Notes, g.Terms = said.Moved, said.Noise, said.Notes, append(g.Terms, said.Terms...)
	var verdicts []proto.VerdictWord
	needsStatistics := func(p pair) bool { return p.recorded() && !p.isExact() }
	if ok && (said.Verdict != fit.NeedMore || slices.ContainsFunc(pairs, needsStatistics)) {
		verdicts = append(verdicts, proto.VerdictWord(said.Verdict))
	}
	needs := map[[2]int]int{}
	for _, n := range said.NeedMore {
		needs[[2]int{n.SeqLen, n.Batch}] = n.Repeats
	}
	outside := outsideOf(pairs)
	for _, p := range pairs {
		c := d.cell(p, said, g.Env)
		c.Job = jobOf(p, d.Basis, outside)
		verdicts = append(verdicts, c.Verdict)
		d.Cells = append(d.Cells, c)
		decided := p.isExact() && c.Verdict != proto.VerdictNeedMore
		if more := needs[[2]int{c.SeqLen, c.Batch}]; more > 0 && !decided && p.recorded() && repeatable(p.before) && repeatable(p.after) {
			d.Repeat = append(d.Repeat, repeatOf(c, p, more))
		}
	}
	g.Verdict = all(verdicts)
	d.Groups = append(d.Groups, g)
	return nil
}

// cell puts together what is known of one pair.
func (d *Document) cell(p pair, said fit.Comparison, env map[string]string) Cell {
	a, b := p.before, p.after
	c := Cell{Before: a.ID, After: b.ID, Workload: a.Workload, SeqLen: a.SeqLen, Batch: a.Batch, ChunkSize: a.ChunkSize, Env: env, Measures: []Measure{}}
	c.Variant = a.Variant
	for _, m := range said.Cells {
		if m.SeqLen == c.SeqLen && m.Batch == c.Batch {
			c.Measures = append(c.Measures, Measure{Name: m.Measure, Before: proto.Bytes(m.Before), After: proto.Bytes(m.After), Runs: m.Runs, Change: m.Change})
		}
	}
	context := contextVerdict(said.Terms)
	if p.isExact() {
		compareAsTheyAre(c.Measures, p, d.Basis, context)
	}
	has := slices.ContainsFunc(c.Measures, func(m Measure) bool { return m.Name == boundary })
	if a.Boundary.Boundary > 0 && b.Boundary.Boundary > 0 && !has {
		m := Measure{Name: boundary, Before: a.Boundary.Boundary, After: b.Boundary.Boundary}
		m.Change, c.Reason = onGrid(p, d.Basis)
		c.Measures = append(c.Measures, m)
	}
	verdicts := lists.Map(c.Measures, func(m Measure) proto.VerdictWord { return proto.VerdictWord(m.Verdict) })
	for i, cell := range []proto.CellReport{a, b} {
		if cell.Boundary.Boundary == 0 && !d.Basis.RecordingsOnly {
			c.Reason = fmt.Sprintf("there is no boundary %s: the cell %s", []string{"before", "after"}[i], describe(cell))
			verdicts = append(verdicts, proto.VerdictNeedMore)
		}
	}
	c.Verdict = all(verdicts)
	if c.Verdict == proto.VerdictSame && !p.recorded() && d.Basis.QuotaKind == proto.QuotaAllocator {
		// Such a boundary does not count the CUDA context. Only a cell's own runs make it count as changed.
		if !p.certified() || context != proto.VerdictSame {
			c.Verdict = proto.VerdictNotCompared
		}
	}
	return c
}

// shareContext calls the certified cells of groups without recordings the same, if the other groups' CUDA
// context is. Such a group differs from a recorded one only in the allocator's settings.
func (d *Document) shareContext(groups [][]pair) {
	var terms []fit.TermChange
	for _, g := range d.Groups {
		terms = append(terms, g.Terms...)
	}
	context, cells := contextVerdict(terms), d.Cells
	for i, pairs := range groups {
		for j, p := range pairs {
			if len(d.Groups[i].Terms) == 0 && context == proto.VerdictSame && p.certified() && cells[j].Verdict == proto.VerdictNotCompared {
				cells[j].Verdict, d.Groups[i].Verdict = context, all([]proto.VerdictWord{d.Groups[i].Verdict, context})
			}
		}
		cells = cells[len(pairs):]
	}
}

// contextVerdict returns the verdict on what a group's processes hold outside the allocator.
func contextVerdict(terms []fit.TermChange) proto.VerdictWord {
	var verdicts []proto.VerdictWord
	for _, t := range terms {
		if t.Term == "context" || t.Term == "modules" {
			verdicts = append(verdicts, proto.VerdictWord(t.Verdict))
		}
	}
	return all(verdicts)
}

// compareAsTheyAre gives the measures of an exact pair the verdict of their plain difference, since a change that
// differs from cell to cell is not noise there.
// Statistics still judge a peak that varied between recordings, and whatever includes an uncertain CUDA context.
func compareAsTheyAre(measures []Measure, p pair, basis Basis, context proto.VerdictWord) {
	varies := func(c proto.CellReport) bool {
		runs := points(c)
		return slices.ContainsFunc(runs, func(run fit.Point) bool { return run.Reserved != runs[0].Reserved })
	}
	steady := !varies(p.before) && !varies(p.after)
	hasUncertainContext := context == proto.VerdictNeedMore && !p.hasEqualRecordings()
	for i := range measures {
		m := &measures[i]
		diff := int64(m.After - m.Before)
		switch {
		case m.Name == boundary && (basis.QuotaKind == proto.QuotaAllocator || m.Verdict == fit.NeedMore):
			m.Change, _ = onGrid(p, basis)
		case m.Verdict != fit.NeedMore, !steady, m.Name == "process" && hasUncertainContext:
		case max(diff, -diff) > int64(basis.Margin):
			m.Change = fit.Change{Verdict: fit.Changed, Diff: diff, Lo: diff, Hi: diff}
		default:
			m.Change = fit.Change{Verdict: fit.Same, Diff: diff, Lo: diff, Hi: diff, P: 1}
		}
	}
}

// repeatable reports whether a cell can be recorded again: one without a result
// cannot, and the registry takes all the cells of a repeat or none.
func repeatable(c proto.CellReport) bool {
	return c.State != proto.CellFailed && c.State != proto.CellCancelled
}

// boundary is the name of the one measure that is no peak.
const boundary = "boundary"

// edgeNoise is the width within which an edge of a device or process quota is
// not determined: what the driver holds beside the allocator wobbles.
const edgeNoise = 16 * proto.MiB

// onGrid compares two boundaries without any recording to tell how runs differ.
// An allocator quota's boundary is exact to its step. Others are not, so that
// their same holds to a wider margin, which is named, and is not said at all where
// a margin was asked for that is narrower than what they wobble by.
func onGrid(p pair, basis Basis) (fit.Change, string) {
	diff := p.after.Boundary.Boundary - p.before.Boundary.Boundary
	c := fit.Change{Verdict: fit.Same, Diff: int64(diff), Lo: int64(diff - basis.Step), Hi: int64(diff + basis.Step), P: 1}
	if basis.QuotaKind != proto.QuotaAllocator {
		c.Lo, c.Hi = int64(diff-basis.Step-edgeNoise), int64(diff+basis.Step+edgeNoise)
	}
	size := max(diff, -diff)
	switch {
	case size <= basis.Margin && basis.QuotaKind == proto.QuotaAllocator:
		return c, ""
	case size <= basis.Margin && basis.Margin < edgeNoise:
		c.Verdict = fit.NeedMore
		return c, fmt.Sprintf("boundaries of %s quotas are only accurate to %v, too coarse to detect a change of %v (the margin)", basis.QuotaKind, edgeNoise, basis.Margin)
	case size <= basis.Margin:
		return c, fmt.Sprintf("the boundaries are the same to within %v: those of %s quotas are only accurate to %v",
			basis.Margin+basis.Step+edgeNoise, basis.QuotaKind, edgeNoise)
	case !p.edgesKnown():
		c.Verdict = fit.NeedMore
		return c, "a boundary was found by bisection, which can miss larger quotas that also run out of memory, so the difference may not be real"
	case basis.QuotaKind != proto.QuotaAllocator && size <= basis.Margin+edgeNoise:
		c.Verdict = fit.NeedMore
		return c, fmt.Sprintf("boundaries of %s quotas are only accurate to %v", basis.QuotaKind, edgeNoise)
	}
	c.Verdict, c.P = fit.Changed, 0
	return c, ""
}

func describe(c proto.CellReport) string {
	text := "is " + string(c.State)
	if c.Reason != "" {
		text += " (" + c.Reason + ")"
	}
	return text
}

// all is the verdict on a whole: changed if a part changed, same if all that were compared are.
func all(parts []proto.VerdictWord) proto.VerdictWord {
	switch {
	case slices.Contains(parts, proto.VerdictChanged):
		return proto.VerdictChanged
	case len(parts) == 0 || slices.Contains(parts, proto.VerdictNeedMore):
		return proto.VerdictNeedMore
	case !slices.Contains(parts, proto.VerdictSame):
		return proto.VerdictNotCompared
	}
	return proto.VerdictSame
}

// unknownWidth is the width of an interval that nothing bounds; fit writes such
// a one as -4 EiB to 4 EiB.
const unknownWidth = 1 << 60

// repeatOf says what more recordings of a cell would do to its widest interval
// that is undecided.
func repeatOf(c Cell, p pair, more int) Repeat {
	r := Repeat{Before: c.Before, After: c.After, Cell: nameOf(p.before), More: more, Runs: min(len(points(p.before)), len(points(p.after)))}
	for _, m := range c.Measures {
		if m.Verdict != fit.NeedMore || m.Runs[0] == 0 {
			continue
		}
		if m.Lo <= -unknownWidth || m.Hi >= unknownWidth {
			r.HalfNow = 0
			return r
		}
		r.HalfNow = max(r.HalfNow, proto.Bytes(m.Hi-m.Lo)/2)
	}
	r.HalfThen = r.Half(more)
	return r
}
