package diff

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
)

// conclude counts the cells and says the verdict on the whole.
func (d *Document) conclude() {
	for _, c := range d.Cells {
		switch c.Verdict {
		case proto.VerdictSame:
			d.Counts.Same++
		case proto.VerdictChanged:
			d.Counts.Changed++
		case proto.VerdictNotCompared:
			d.Counts.NotCompared++
		default:
			d.Counts.NeedMore++
		}
	}
	d.Verdict = all(lists.Map(d.Groups, func(g Group) proto.VerdictWord { return g.Verdict }))
	if d.Verdict == proto.VerdictNotCompared {
		d.Verdict = proto.VerdictNeedMore
	}
	d.Summary = string(d.Verdict)
	switch moved := d.moved(); {
	case d.Verdict == proto.VerdictChanged && moved != "":
		d.Summary += ": " + moved
	case d.Verdict == proto.VerdictNeedMore && len(d.Repeat) > 0:
		d.Summary += fmt.Sprintf(": %s to repeat", lists.Counted(len(d.Repeat), "cell"))
	case d.Verdict == proto.VerdictNeedMore:
		d.Summary += ": " + lists.Counted(d.Counts.NeedMore+d.Counts.NotCompared, "cell") + " without a verdict"
	case d.Verdict == proto.VerdictSame && d.Counts.NotCompared > 0:
		d.Summary += "; " + lists.Counted(d.Counts.NotCompared, "cell") + " not compared"
	}
	if d.Counts.NotCompared > 0 {
		d.Basis.Notes = append(d.Basis.Notes, "the CUDA context was not measured in "+
			lists.Counted(d.Counts.NotCompared, "cell")+", so only the boundary was compared there, and it has "+
			"not moved by more than the margin")
	}
}

// shownTerms bounds the terms that a summary names.
const shownTerms = 4

// moved names the terms that changed in any group, each once; where no term
// did, the cells' own measures.
func (d *Document) moved() string {
	diffs := map[string][]proto.Bytes{}
	var names []string
	note := func(name string, diff int64) {
		if diffs[name] == nil {
			names = append(names, name)
		}
		diffs[name] = append(diffs[name], proto.Bytes(diff))
	}
	for _, g := range d.Groups {
		for _, t := range g.Terms {
			if t.Verdict == fit.Changed {
				note(termName(t), t.Diff)
			}
		}
	}
	if len(names) == 0 {
		for _, c := range d.Cells {
			for _, m := range c.Measures {
				if m.Verdict == fit.Changed {
					note(m.Name, m.Diff)
				}
			}
		}
	}
	var parts []string
	for _, name := range names[:min(shownTerms, len(names))] {
		parts = append(parts, name+" "+fromTo(Signed(slices.Min(diffs[name])), Signed(slices.Max(diffs[name]))))
	}
	if more := len(names) - shownTerms; more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(parts, ", ")
}

// termName is a term; one that grows is named with the cell that it was read at.
func termName(t fit.TermChange) string {
	if t.SeqLen == 0 {
		return t.Term
	}
	return fmt.Sprintf("%s at L%d B%d", t.Term, t.SeqLen, t.Batch)
}

// fromTo joins two amounts into a range, or returns one of them if they are the same.
func fromTo(from, to string) string { return strings.Join(slices.Compact([]string{from, to}), " to ") }

// Signed is a difference for people, to the MiB: "+40 MiB". One of less than
// half a MiB is shown in bytes.
func Signed(b proto.Bytes) string {
	switch {
	case b == 0:
		return "0"
	case max(b, -b) < proto.MiB/2:
		return fmt.Sprintf("%+d B", int64(b))
	}
	return fmt.Sprintf("%+.0f MiB", math.Round(float64(b)/float64(proto.MiB)))
}

// Short is the document as a sweep keeps it.
func (d Document) Short() proto.SweepVerdict {
	stack := func(s Stack) proto.Stack {
		return proto.Stack{GPU: s.GPU, Driver: s.Driver, CUDA: s.CUDA, Torch: s.Torch}
	}
	return proto.SweepVerdict{Base: d.Before.Sweep.ID, From: stack(d.Before), To: stack(d.After), Verdict: d.Verdict, Summary: d.Summary,
		Same: d.Counts.Same, Changed: d.Counts.Changed, NeedMore: d.Counts.NeedMore, Margin: d.Basis.Margin, Confidence: d.Basis.Confidence}
}

// RepeatCells are the cells of both sides that need more recordings, sorted,
// and how many the neediest wants.
func (d Document) RepeatCells() (cells []proto.CellID, most int) {
	for _, r := range d.Repeat {
		cells, most = append(cells, r.Before, r.After), max(most, r.More)
	}
	slices.Sort(cells)
	return slices.Compact(cells), most
}

// Reword returns a verdict or summary as people read it. Documents say "need more", which
// sounds like more memory.
func Reword(verdict any) string {
	return strings.Replace(fmt.Sprint(verdict), string(proto.VerdictNeedMore), "inconclusive", 1)
}
