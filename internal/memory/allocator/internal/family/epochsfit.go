package family

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/tolerance"
	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
)

// mostStepKinds bounds the roles and the pieces of a model.
const mostStepKinds = 1 << 11

// recordedStep is one step of a recording. Its cell is the step's own size.
type recordedStep struct {
	specimen
	cells [sizeSources]cell
	// pool is the same for steps whose tensors follow the same formulas: the loop, and its multiple of the batch size.
	pool      [3]int
	survivors int32
	piece     int
}

// epochsFitter collects the roles and the different steps of the recordings.
type epochsFitter struct {
	*epochs
	recorded []recordedStep
	// roleOf has the index of each role, by all that tells it from the others.
	roleOf map[string]int
	turns  map[roleInRun][]turn
}

// fitEpochs returns the model of a job whose number of steps depends on the input size, or nil if the job is
// of another kind or the model does not reproduce every run. The runs have no chunks, and are sorted by compareWork.
// pad is the job's padding, if it is known.
func fitEpochs(runs []specimen, pad jumps.Padding, o SweepOptions) (*epochs, error) {
	first := &runs[0]
	last := &runs[len(runs)-1]
	takesFewerSteps := 10*len(first.steps) > 11*len(last.steps) // the choice of kernels changes less
	if first.chunk > 0 || !takesFewerSteps || len(runs) > maxRecordings {
		return nil, nil
	}
	e, err := buildEpochs(runs, pad, o.Stop)
	for i := 0; err == nil && i < len(runs); i++ {
		err = e.reproduce(&runs[i], o)
	}
	if errors.Is(err, caching.ErrStopped) {
		return nil, caching.ErrStopped
	}
	if err != nil {
		return nil, nil //nolint:nilerr // other models are tried
	}
	return e, nil
}

func buildEpochs(runs []specimen, pad jumps.Padding, stop func() bool) (*epochs, error) {
	starts, err := findStepStarts(runs, stop)
	if err != nil {
		return nil, err
	}
	passes, err := findPasses(runs, starts)
	if err != nil {
		return nil, err
	}
	piling, err := findPiling(runs, starts)
	if err != nil {
		return nil, err
	}
	f, err := collectSteps(runs, starts, &epochs{passes: passes, piling: piling})
	if err == nil && f.learnPeriods() {
		f, err = collectSteps(runs, starts, &epochs{passes: f.passes, piling: piling})
	}
	if err != nil {
		return nil, err
	}
	if err := f.checkLengths(); err != nil {
		return nil, err
	}
	f.learnEndings()
	for i := range f.pieces {
		if stop != nil && stop() {
			return nil, caching.ErrStopped
		}
		if err := f.fitPiece(i, pad); err != nil {
			return nil, err
		}
	}
	return f.epochs, nil
}

// collectSteps sorts the steps of all runs into roles and pieces, and adds them to a model that has none yet.
func collectSteps(runs []specimen, starts [][]stepStart, model *epochs) (*epochsFitter, error) {
	f := &epochsFitter{epochs: model, roleOf: map[string]int{}, turns: map[roleInRun][]turn{}}
	var cells []cell
	for i := len(runs) - 1; i >= 0; i-- { // the largest first, whose addresses are kept
		cells = append(cells, runs[i].cell)
		if !slices.EqualFunc(runs[i].streams, runs[0].streams, func(a, b lane) bool { return a.Pool == b.Pool }) {
			return nil, fmt.Errorf("%w: the runs use different streams", ErrSequencesDiffer)
		}
		runs[i].streams = runs[0].streams // handles differ between processes
		if err := f.addRun(&runs[i], starts[i]); err != nil {
			return nil, fmt.Errorf("%v: %w", runs[i].cell, err)
		}
	}
	f.domain = spanEstimated(cells)
	return f, nil
}

// spanEstimated returns the domain of an estimate that covers the sizes between the recordings.
func spanEstimated(cells []cell) Domain {
	d := spanOf(cells)
	d.Estimated = true
	d.Tested = Untested
	d.partialTested = Untested
	return d
}

// stepPlace says where a step lies in a run.
type stepPlace struct {
	from, to   int
	loop, ends int
	pool       [3]int
	own        cell
	number     stepNumber
	marked     bool
}

// listStepPlaces returns the setup and the steps of a run. The frees after its last allocation are left out.
func (f *epochsFitter) listStepPlaces(run *specimen, starts []stepStart) ([]stepPlace, error) {
	plans, err := planRecorded(f.passes, run.cell, starts)
	if err != nil {
		return nil, err
	}
	end := len(run.steps)
	for run.steps[end-1].Kind != caching.OpAlloc {
		end--
	}
	places := []stepPlace{{loop: setup, ends: noPass, pool: [3]int{setup}, own: run.cell}}
	for pass, plan := range plans {
		loop := f.passes[pass].Loop
		rule := f.passes[pass].Rules[0]
		pool := [3]int{loop, rule.Times, rule.Over}
		first := f.numberFirstStep(pass, plans)
		for i := range plan.steps {
			number := first.plus(i)
			marked := f.passes[pass].Period.marks(number)
			from := starts[len(places)-1].step
			places[len(places)-1].to = from
			places = append(places, stepPlace{from, end, loop, noPass, pool, plan.cellOf(i), number, marked})
		}
		places[len(places)-1].ends = pass
	}
	return places, nil
}

// runHistory is what the earlier steps of a recording leave for the next one.
type runHistory struct {
	carried carriedBlocks
	// state describes carried, of which the last step has left so many counts unchanged.
	state     string
	described carriedState
	unchanged int
	waited    wait
	// previous is the role of the last step, and entered has the roles of this pass that followed a change of state.
	previous int
	entered  map[int]bool
}

// advance moves on to the next step, which may be the first of its pass.
func (h *runHistory) advance(piling []int32, beginsPass bool) {
	before := h.state
	h.state = h.described.describe(h.carried, h.unchanged, piling)
	switch {
	case beginsPass:
		h.waited = wait{fromStart: true}
		h.entered = map[int]bool{}
	case h.state != before:
		h.waited = wait{}
	default:
		h.waited.steps++
	}
}

// take notes in a role how the run came to it, and applies its handover.
func (h *runHistory) take(r *role, index int) {
	r.WholeRow = r.WholeRow && h.carried.beginsWithWholeRow(len(r.Before))
	at, known := slices.BinarySearch(r.Follows, h.previous)
	if !known {
		r.Follows = slices.Insert(r.Follows, at, h.previous)
	}
	if h.waited.steps == 0 {
		r.InRounds = r.InRounds || h.entered[index]
		h.entered[index] = true
	}
	h.previous = index
	h.unchanged = len(h.carried) - len(r.Before)
	h.carried = h.carried.apply(r.handover)
}

func (f *epochsFitter) addRun(run *specimen, starts []stepStart) error {
	places, err := f.listStepPlaces(run, starts)
	if err != nil {
		return err
	}
	var history runHistory
	for i, place := range places {
		own, frees, survivors, err := run.separateCarried(place.from, place.to)
		if err != nil {
			return err
		}
		next := run.cell
		if i+1 < len(places) {
			next = places[i+1].own
		}
		own.cell = place.own
		if place.loop == setup {
			own.places = run.places
		}
		piece := f.addStep(recordedStep{own, [sizeSources]cell{place.own, run.cell, next}, place.pool, survivors, 0})

		history.advance(f.piling, i <= 1 || places[i-1].ends != noPass)
		taken := role{Loop: place.loop, Ends: place.ends, Marked: place.marked, Carried: history.state}
		taken.handover = history.carried.findHandover(frees, survivors)
		index := f.addRole(taken)
		r := &f.roles[index]
		r.BeforeResize = r.BeforeResize && next != place.own && place.ends == noPass
		r.note(run.cell, history.waited, stepForm{piece, frees})
		history.take(r, index)
		if next == place.own && place.ends == noPass {
			key := roleInRun{index, run.cell}
			f.turns[key] = append(f.turns[key], turn{place.number, len(own.steps)})
		}
		if max(len(f.roles), len(f.pieces)) > mostStepKinds {
			return fmt.Errorf("%w: too many different steps", caching.ErrTooMuchWork)
		}
	}
	return nil
}

// addRole returns the index of a role, which it adds if it is new.
func (f *epochsFitter) addRole(r role) int {
	key := fmt.Sprint(r.Loop, r.Ends, r.Marked, r.Carried, r.handover)
	if _, known := f.roleOf[key]; !known {
		r.BeforeResize = true // both until a step shows otherwise
		r.WholeRow = true
		f.roleOf[key] = len(f.roles)
		f.roles = append(f.roles, r)
	}
	return f.roleOf[key]
}

// note adds a recorded step to a role.
func (r *role) note(run cell, waited wait, form stepForm) {
	if !slices.ContainsFunc(r.Forms, func(f stepForm) bool { return f.Piece == form.Piece }) {
		r.Forms = append(r.Forms, form)
	}
	steps := waited.steps
	i := slices.IndexFunc(r.Seen, func(s roleSeen) bool {
		return s.SeqLen == run.seqLen && s.Batch == run.batch && s.FromStart == waited.fromStart
	})
	if i < 0 {
		r.Seen = append(r.Seen, roleSeen{run.seqLen, run.batch, [2]int{steps, steps}, waited.fromStart})
		return
	}
	r.Seen[i].Waited = [2]int{min(r.Seen[i].Waited[0], steps), max(r.Seen[i].Waited[1], steps)}
}

// addStep returns the piece with the operations of a step. It keeps one step of each piece and size. Steps of one
// run and size that allocate different amounts, like the ends of two epochs, get different pieces.
func (f *epochsFitter) addStep(s recordedStep) int {
	sortFrees(s.steps)
	var alike, taken []int
	for i := len(f.recorded) - 1; i >= 0; i-- {
		other := &f.recorded[i]
		if other.pool != s.pool || !slices.Equal(other.steps, s.steps) {
			continue
		}
		if other.cell == s.cell && slices.Equal(other.sizes, s.sizes) {
			return other.piece
		}
		alike = append(alike, other.piece)
		if other.cell == s.cell && other.cells[ofRun] == s.cells[ofRun] {
			taken = append(taken, other.piece)
		}
	}
	alike = slices.DeleteFunc(alike, func(piece int) bool { return slices.Contains(taken, piece) })
	s.piece = slices.Min(append(alike, len(f.pieces)))
	if s.piece == len(f.pieces) {
		f.pieces = append(f.pieces, &piece{steps: s.steps, streams: s.streams, places: s.places})
	}
	f.recorded = append(f.recorded, s)
	return s.piece
}

// checkLengths refuses a role whose steps differ much in length. They hold a loop that was not recognized.
func (e *epochs) checkLengths() error {
	const slack = 128 // operations, for short steps that kernels add to
	for _, r := range e.roles {
		var lengths []int
		for _, form := range r.Forms {
			lengths = append(lengths, len(e.pieces[form.Piece].steps))
		}
		if 2*slices.Max(lengths) > 3*slices.Min(lengths)+slack {
			return errNoPasses
		}
	}
	return nil
}

// reproduce returns an error unless the model predicts the boundary of a recording.
func (e *epochs) reproduce(run *specimen, o SweepOptions) error {
	o.OneLayout = true
	o.BoundaryOnly = true
	budget := Budget{Ops: 1 << 22, Replays: 32}
	recorded, err := run.rebuild().Search(o, budget)
	predicted := int64(0)
	for program, failure := range e.scenarios(run.cell) {
		if err = cmp.Or(err, failure); err != nil {
			return err
		}
		var result SearchResult
		result, err = program.Search(o, budget)
		predicted = max(predicted, result.Boundary)
	}
	need := recorded.Boundary
	if err == nil && (predicted < need-need/tolerance.Low || predicted > need+need/tolerance.High) {
		return fmt.Errorf("%w: the run at %v needs %d MiB, and its steps give %d MiB",
			ErrSequencesDiffer, run.cell, need>>20, predicted>>20)
	}
	return err
}
