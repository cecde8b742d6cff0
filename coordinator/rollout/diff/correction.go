package diff

import (
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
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
	return nameOf(proto.CellReport{SeqLen: seqLen, Batch: batch, ChunkSize: c.Cell.ChunkSize, Env: c.Cell.Env,
		Variant: c.Cell.Workload.DescribeCommandParams()})
}

func (c Correction) report() Report {
	own := c.nameAt(c.Cell.SeqLen, c.Cell.Batch)
	r := Report{Limits: []Limit{}, Formulas: []FormulaCheck{}}
	r.Change = "Correction of " + c.Cell.Workload.Name + " at " + own
	var risen, refused []string
	for _, size := range c.Sizes {
		l := decide(c.nameAt(size.SeqLen, size.Batch), size.Before, size.After, proto.QuotaAllocator)
		if size.After.Boundary == 0 {
			refused = append(refused, l.Cell)
			continue
		}
		r.Limits = append(r.Limits, l)
		if l.urgency() > 0 {
			risen = append(risen, l.Cell)
		}
	}
	slices.SortStableFunc(r.Limits, func(a, b Limit) int { return b.urgency() - a.urgency() })
	r.Action = ActionNone
	r.Conclusion = "No change is needed: the old caps and reserves still hold."
	if len(risen)+len(refused) > 0 {
		r.Action = ActionChange
		r.Conclusion = describeMoves(risen, refused) + ": renew Slurm's tables and pinned formulas."
	}
	r.Notes = []string{"L is the length and B the batch size. The table has a sample of the sizes around " + own +
		", and those between two rows may have moved too."}
	why := fmt.Sprintf("Jobs of %s reported that they need more at %s, and so did the fleet's run under driver %s.",
		c.Cell.Workload.Name, own, c.Cell.Driver)
	r.Sections = []Section{{Title: "Why", Lines: []string{why}}}
	if len(refused) > 0 {
		advice := "Add the sizes that jobs use to the matrix, and submit it again."
		lost := "The fleet no longer answers for " + strings.Join(refused, ", ") + "."
		r.Sections = append(r.Sections, Section{Title: "Sizes without an answer", Lines: []string{lost, advice}})
	}
	return r
}

// describeMoves begins a sentence about the sizes whose answers have risen or are gone. There must be some.
func describeMoves(risen, refused []string) string {
	const mostNamed = 3
	var moves []string
	if len(risen) > 0 {
		moves = append(moves, "has risen at "+lists.JoinFirst(risen, mostNamed))
	}
	if len(refused) > 0 {
		moves = append(moves, "is gone at "+lists.JoinFirst(refused, mostNamed))
	}
	return "The answer " + strings.Join(moves, ", and ")
}
