package diff

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Correction is what a miss at one cell did to the fleet's answers for it and for the sizes around it.
type Correction struct {
	Sweep  proto.MatrixRef
	Origin proto.Origin
	Cell   proto.Cell
	Sizes  []SizeChange
}

// SizeChange is the answer for one size before and after a Correction. After is zero if there is none any more.
type SizeChange struct {
	SeqLen, Batch int
	Before, After Size
}

// Document returns the rollout report. It has no statistics, since it compares answers and not runs.
func (c Correction) Document() Document {
	stack := Stack{Sweep: c.Sweep, GPU: c.Cell.GPU, Driver: c.Cell.Driver, CUDA: c.Cell.CUDA, Torch: c.Cell.Torch}
	d := Document{
		Report:   c.report(),
		Before:   stack,
		After:    stack,
		Basis:    Basis{Origin: c.Origin, QuotaKind: proto.QuotaAllocator, Step: proto.DefaultStep},
		Verdict:  proto.VerdictChanged,
		Summary:  string(proto.VerdictChanged),
		Counts:   Counts{Changed: 1},
		Cells:    []Cell{},
		Unpaired: []Unpaired{},
		Repeat:   []Repeat{},
		Jobs:     Jobs{QuotaTooSmall: []string{}, CardTooSmall: []string{}, Sentences: []string{}},
	}
	group := Group{Workload: c.Cell.Workload, ChunkSize: c.Cell.ChunkSize, Env: c.Cell.Env, Verdict: d.Verdict}
	group.Terms = []fit.TermChange{}
	d.Groups = []Group{group}
	return d
}

func (c Correction) nameAt(seqLen, batch int) string {
	return nameOf(proto.CellReport{SeqLen: seqLen, Batch: batch, ChunkSize: c.Cell.ChunkSize, Env: c.Cell.Env})
}

func (c Correction) report() Report {
	own := c.nameAt(c.Cell.SeqLen, c.Cell.Batch)
	r := Report{Limits: []Limit{}, Formulas: []FormulaCheck{}}
	r.Change = "Correction at " + own
	r.Action = ActionNone
	var others []string
	for _, size := range c.Sizes {
		l := decide(c.nameAt(size.SeqLen, size.Batch), size.Before, size.After, proto.QuotaAllocator)
		if size.After.Boundary == 0 {
			r.Lost = append(r.Lost, l)
		} else {
			r.Limits = append(r.Limits, l)
		}
		if l.runs() && l.urgency() == 0 {
			continue
		}
		r.Action = ActionChange
		if l.Cell != own {
			others = append(others, l.Cell)
		}
	}
	slices.SortStableFunc(r.Limits, func(a, b Limit) int { return b.urgency() - a.urgency() })
	switch {
	case len(others) > 0:
		r.Conclusion = fmt.Sprintf("The answers have risen there and at %s: renew Slurm's tables and pinned formulas.",
			lists.Counted(len(others), "other size"))
	case r.Action == ActionChange:
		r.Conclusion = "Only the answer for that size has risen: renew Slurm's tables and pinned formulas."
	default:
		r.Conclusion = "No change is needed: the old caps and reserves still hold."
	}
	r.Notes = []string{"L is the length and B the batch size. The table has a sample of the sizes around " + own +
		", and those between two rows may have moved too."}
	why := fmt.Sprintf("Jobs of %s reported that they need more at %s, and so did the fleet's run under driver %s.",
		c.Cell.Workload.Name, own, c.Cell.Driver)
	r.Sections = []Section{{"Why", []string{why}}}
	return r
}
