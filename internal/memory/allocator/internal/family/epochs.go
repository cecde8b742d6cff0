package family

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// epochs models a job that goes through data sets in steps. The number of steps depends on the input size, and the
// last step of a pass is the same step at a smaller size. So the model holds single steps, each with size formulas
// of its own, and the rules by which they follow each other.
type epochs struct {
	domain Domain
	passes []dataPass
	roles  []role
	// piling are the counts of carried blocks that steps add again and again.
	piling []int32
	// pieces hold the operations of the steps, without the frees of blocks from earlier steps.
	pieces []*piece
	// skeletons keeps the programs of recent sequences of steps, without their sizes.
	skeletons PassCache
}

// Values of role.Loop and role.Ends.
const (
	// setup is the loop of all that comes before the first step.
	setup = -1
	// noPass is for a step that is not the last of its pass.
	noPass = -1
)

// role is a kind of step, such as the first one, or the one that ends a round of gradient accumulation.
type role struct {
	Loop int `json:"loop"`
	// Ends is the pass of which this is the last step. Such a step includes all that comes before the next pass.
	Ends int `json:"ends"`
	// Marked says that the period of the pass marks the step.
	Marked bool `json:"marked,omitempty"`
	// Carried describes the blocks that are alive before the step.
	Carried string `json:"carried"`
	handover
	// WholeRow says that Before always held all of the row of equal counts that it begins with.
	WholeRow bool `json:"whole_row,omitempty"`
	// InRounds says that a pass came back to it after other blocks had been carried, as in gradient accumulation.
	InRounds bool `json:"in_rounds,omitempty"`
	// EndsRound and EndsMidRound say whether recordings ended the pass with it where an update of accumulated
	// gradients was due, and where none was.
	EndsRound    bool `json:"ends_round,omitempty"`
	EndsMidRound bool `json:"ends_mid_round,omitempty"`
	// Follows are the roles that the step before it had, in ascending order.
	Follows []int `json:"follows,omitempty"`
	// BeforeResize says that it was seen only before a step of another size, for which it may make a new mask.
	BeforeResize bool       `json:"before_resize,omitempty"`
	Seen         []roleSeen `json:"seen"`
	// Forms are its sequences of operations, which differ with the kernels that PyTorch chooses.
	Forms []stepForm `json:"forms"`
}

// roleSeen says when a recording took a role.
type roleSeen struct {
	SeqLen int `json:"seq_len"`
	Batch  int `json:"batch"`
	// Waited is the least and the most steps in a row before it that began with the same carried blocks.
	Waited [2]int `json:"waited"`
	// FromStart says that those steps were the first of their pass. A job may begin an epoch with the gradients
	// of an unfinished round, and then waits longer for its update.
	FromStart bool `json:"from_start,omitempty"`
}

type stepForm struct {
	Piece int           `json:"piece"`
	Frees []carriedFree `json:"frees,omitempty"`
}

// sizeSource says which input size a formula of a step takes.
type sizeSource uint8

const (
	ofStep sizeSource = iota
	ofRun
	ofNextStep
	sizeSources
)

func (e *epochs) covers(c cell) bool {
	if e == nil || c.chunk != 0 {
		return false
	}
	return e.domain.holds(c) == nil && e.domain.BatchFrom <= c.batch && c.batch <= e.domain.BatchTo
}

// sizedStep is one way in which a planned step may go.
type sizedStep struct {
	role, form int
	sizes      []int64
}

// listWays returns the ways in which a step may go, the likeliest first.
func (e *epochs) listWays(s plannedStep) (ways []sizedStep) {
	own := s.cells[ofStep]
	forms := e.roles[s.role].Forms
	var runs []owned
	for _, form := range forms {
		p := e.pieces[form.Piece]
		for _, c := range p.own {
			runs = append(runs, owned{c, p, math.Hypot(c.logFrom(own))})
		}
	}
	slices.SortStableFunc(runs, func(a, b owned) int { return cmp.Compare(a.distance, b.distance) })
	for _, v := range listVariantScenarios(runs, own) {
		for i := range v.sizes {
			if source := v.sizes[i].source; source != ofStep {
				size, _ := v.sizes[i].at(s.cells[source]) // 0 for a tensor that would be empty
				v.values[i] = max(1, size)
			}
		}
		form := slices.IndexFunc(forms, func(f stepForm) bool { return e.pieces[f.Piece] == v.piece })
		ways = append(ways, sizedStep{s.role, form, v.values})
	}
	return ways
}

// runLayout is a run's steps, as indexes into those that differ.
type runLayout struct {
	order []int
	ways  [][]sizedStep
}

func (e *epochs) layOut(steps []plannedStep, known map[plannedStep][]sizedStep) (l runLayout) {
	indexes := map[plannedStep]int{}
	for _, s := range steps {
		if known[s] == nil {
			known[s] = e.listWays(s)
		}
		if _, listed := indexes[s]; !listed {
			indexes[s] = len(l.ways)
			l.ways = append(l.ways, known[s])
		}
		l.order = append(l.order, indexes[s])
	}
	return l
}

// choose returns the way with this index of each step, or the last that it has.
func (l runLayout) choose(index int) (chosen []sizedStep) {
	for _, ways := range l.ways {
		chosen = append(chosen, ways[min(index, len(ways)-1)])
	}
	return chosen
}

func longest[T any](lists [][]T) (n int) {
	for _, list := range lists {
		n = max(n, len(list))
	}
	return n
}

// scenarios yields the programs that a run may have: first its likeliest steps with each choice of kernels and
// workspaces, and then the other orders of steps that the recordings leave open. Their ops are shared.
func (e *epochs) scenarios(c cell) iter.Seq2[*Program, error] {
	return func(yield func(*Program, error) bool) {
		runs, err := e.planRuns(c)
		if err != nil {
			yield(nil, err)
			return
		}
		known := map[plannedStep][]sizedStep{}
		for i, steps := range runs {
			l := e.layOut(steps, known)
			choices := 1
			if i == 0 {
				choices = longest(l.ways)
			}
			for choice := range choices {
				if !yield(e.assemble(l.order, l.choose(choice))) {
					return
				}
			}
		}
	}
}

// assemble returns the program that takes the steps in this order.
func (e *epochs) assemble(order []int, steps []sizedStep) (*Program, error) {
	var key []byte
	var sizes []int64
	offsets := make([]int, len(steps))
	for i, s := range steps {
		key = binary.AppendUvarint(binary.AppendUvarint(key, uint64(s.role)+1), uint64(s.form))
		offsets[i] = len(sizes)
		sizes = append(sizes, s.sizes...)
	}
	key = append(key, 0)
	for _, i := range order {
		key = binary.AppendUvarint(key, uint64(i))
	}
	skeleton, err := e.skeletons.load(passKey{outline: string(key)}, func() (*pass, error) {
		return e.buildSkeleton(order, steps, offsets)
	})
	if err != nil {
		return nil, err
	}
	return caching.WithSizes(&skeleton.Program, sizes), nil
}

// buildSkeleton writes the operations of a run. Each size is the complement of its index among those of all steps.
func (e *epochs) buildSkeleton(order []int, steps []sizedStep, offsets []int) (*pass, error) {
	formOf := func(i int) stepForm { return e.roles[steps[i].role].Forms[steps[i].form] }
	total := 0
	for _, i := range order {
		total += len(e.pieces[formOf(i).Piece].steps) + len(formOf(i).Frees)
	}
	if total > maxSteps {
		return nil, fmt.Errorf("%w: the run would do more than %d operations", ErrOutOfDomain, maxSteps)
	}
	first := e.pieces[formOf(0).Piece]
	b := caching.NewBuilder(first.streams, first.places, total)
	var carried carriedBlocks
	for _, i := range order {
		r := &e.roles[steps[i].role]
		m, _ := e.match(r, carried) // the planner has chosen it
		carried = m.applyRole(r, carried)
		frees := m.adaptFrees(formOf(i).Frees, r.Before)
		if !addStep(b, e.pieces[formOf(i).Piece], frees, offsets[i]) || b.TooCostly() {
			return nil, errBroken
		}
	}
	return &pass{Program: *b.Program()}, nil
}

// addStep appends the operations of one step; false if it frees a block that does not exist.
func addStep(b *caching.Builder, p *piece, frees []carriedFree, offset int) bool {
	carried := b.Live()
	for k := 0; k <= len(p.steps); k++ {
		for ; len(frees) > 0 && frees[0].At == k; frees = frees[1:] {
			if !b.Add(step{Kind: caching.OpFree, Arg: int32(b.Live()-carried) + frees[0].Rank}, 0) {
				return false
			}
			carried--
		}
		if k == len(p.steps) {
			break
		}
		size := int64(0)
		if p.steps[k].Kind == caching.OpAlloc {
			size = ^int64(offset + int(p.sizeOf[k]))
		}
		if !b.Add(p.steps[k], size) {
			return false
		}
	}
	return len(frees) == 0
}
