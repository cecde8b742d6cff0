package recording

import (
	"cmp"
	"slices"
	"sort"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/reach"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// Call is one call of an outermost module, as agent/runner/oomfleet_inputs.py has noted it.
type Call struct {
	// Position is the number of allocations before it.
	Position int `json:"position"`
	// Module identifies the module within its process.
	Module    uint64 `json:"module"`
	Class     string `json:"class"`
	Gradients bool   `json:"gradients"`
	// Inputs have no varying axes.
	Inputs []proto.StepInput `json:"inputs"`
}

// Watched is what the runner or the recorder has noted of a job, beside its allocations.
type Watched struct {
	Calls      []Call            `json:"calls"`
	Optimizers []proto.Optimizer `json:"optimizers"`
}

// step is one step of a job, with the calls that it makes.
type step struct {
	calls []Call
	// start is its first allocation in a module, and loop the one that it belongs to. Both may be zero.
	start int32
	loop  *loop
	bytes int64
	// generates says that it lies within the generate method of transformers.
	trains, generates bool
}

// DescribeSteps sums up the steps of a run by their kinds. They are those that Run.Analyze finds. Where the recording
// is nil or incomplete, or shows none, each call is taken for a step.
func DescribeSteps(rec *trace.Recording, watched Watched) *proto.Steps {
	h, steps := findStepsOrCalls(rec, watched.Calls)
	described := &proto.Steps{Settling: h.judgeSettling(watched.Optimizers)}
	varies := map[*loop]bool{}
	var replies []*loop
	kinds := sortIntoKinds(steps)
	for _, kind := range kinds {
		summary := kind.describe()
		if len(summary.Inputs) == 0 && kind.steps[0].loop != nil {
			summary.Differs = h.mayMeetLargerStep(*kind.steps[0].loop)
		}
		// Steps that differ although their inputs do not may be just those whose memory rises.
		isUneven := slices.ContainsFunc(summary.Inputs, hasVaryingAxis) || (summary.Differs && summary.Inputs == nil)
		for _, s := range kind.steps {
			varies[s.loop] = varies[s.loop] || isUneven
		}
		if reach.Generates(summary) {
			replies = lists.AddNew(replies, kind.replies...)
		}
		described.Kinds = append(described.Kinds, summary)
	}
	described.Loops = h.describeLoops(steps, kinds, described.Kinds, varies)
	generates := slices.ContainsFunc(described.Kinds, reach.Generates)
	described.Kinds = keepLargest(described.Kinds)
	if generates && !reach.WritesSamples(described) {
		described.Rises = true
		return described
	}
	for _, s := range steps {
		if s.trains {
			replies = slices.DeleteFunc(replies, func(l *loop) bool { return l == s.loop })
		}
	}
	described.Rises = h.rises(steps, varies, replies)
	return described
}

func findStepsOrCalls(rec *trace.Recording, calls []Call) (*history, []step) {
	h := &history{}
	if rec != nil && rec.HasStacks() {
		h, _ = (&Run{events: rec.Events, gaps: gaps{Missing: rec.Missing}, stacks: rec}).findSteps()
	}
	isWhole := rec != nil && rec.Missing.Before == 0 && !rec.Missing.Start
	steps := h.listSteps()
	if !isWhole || !h.assignCalls(steps, calls) {
		steps = lists.Map(calls, func(c Call) step { return step{calls: []Call{c}, trains: c.Gradients} })
	}
	if !slices.ContainsFunc(steps, func(s step) bool { return s.trains && len(s.calls) > 0 }) {
		steps = append(steps, h.listPlainTraining()...)
	}
	return h, steps
}

func hasVaryingAxis(input proto.StepInput) bool { return len(input.Varying) > 0 }

// keepLargest leaves out the kinds that allocate least, if there are too many.
func keepLargest(kinds []proto.StepKind) []proto.StepKind {
	slices.SortStableFunc(kinds, func(a, b proto.StepKind) int { return cmp.Compare(b.Bytes, a.Bytes) })
	return kinds[:min(len(kinds), proto.MaxStepKinds)]
}

// listSteps returns those of all loops that are no guess, in their order and without calls.
func (h *history) listSteps() (steps []step) {
	for i := range h.loops {
		l := &h.loops[i]
		for _, allocations := range l.forward {
			s := step{start: allocations[0], loop: l, generates: h.ops[allocations[0]].stack.generates}
			for _, op := range allocations {
				s.bytes += h.size(op)
			}
			steps = append(steps, s)
		}
	}
	slices.SortFunc(steps, func(a, b step) int { return cmp.Compare(a.start, b.start) })
	for i := range steps {
		end := int32(len(h.ops))
		if i+1 < len(steps) {
			end = steps[i+1].start
		}
		steps[i].trains = h.hasBackwardPass(steps[i].start, end)
	}
	return steps
}

func (h *history) hasBackwardPass(from, to int32) bool {
	for op := from; op < to; op++ {
		if h.allocates(op) && h.phase(op) == inBackward {
			return true
		}
	}
	return false
}

// assignCalls gives each call to the step with its first allocation. It reports whether all have found one.
func (h *history) assignCalls(steps []step, calls []Call) bool {
	var allocations []int32
	for op := range int32(len(h.ops)) {
		if h.allocates(op) {
			allocations = append(allocations, op)
		}
	}
	for _, c := range calls {
		if len(steps) == 0 || c.Position < 0 || c.Position >= len(allocations) {
			return false
		}
		later := sort.Search(len(steps), func(i int) bool { return steps[i].start > allocations[c.Position] })
		s := &steps[max(0, later-1)]
		s.calls = append(s.calls, c)
	}
	return true
}

// mayMeetLargerStep is Advice.MayMeetLargerStep for one loop.
func (h *history) mayMeetLargerStep(l loop) bool {
	spread, _ := h.describeInputs(l)
	return spread != nil && spread.LargerStepChance > 0
}

const (
	// The first steps make the optimizer's state and fill caches. The rest must rise through this many.
	warmUpSteps = 2
	risingSteps = 3
	// leastRise ignores a few lists of losses, each of which costs 512 bytes a step.
	leastRise = 2 << 10
)

// rises reports whether one of the job's loops would take more memory with more steps. The peaks say nothing of that in
// the loops that vary, of which nil stands for all that are a guess. It leaves out the loops that write samples.
func (h *history) rises(steps []step, varies map[*loop]bool, samples []*loop) bool {
	for i := range h.loops {
		if l := &h.loops[i]; !slices.Contains(samples, l) && h.risesIn(l, steps, varies) {
			return true
		}
	}
	return false
}

func (h *history) risesIn(l *loop, steps []step, varies map[*loop]bool) bool {
	if h.findGrowthRate(*l) > 0 {
		return true
	}
	isUneven := varies[l] || (l.guessed && varies[nil])
	return !isUneven && !endsWithLayers(steps, l) && h.risesAtEnd(*l)
}

// endsWithLayers reports whether the last two steps of a loop begin with different modules. The script then loops over
// its layers, and memory rises only until the end of a pass.
func endsWithLayers(steps []step, l *loop) bool {
	own := lists.Keep(steps, func(s step) bool { return s.loop == l && len(s.calls) > 0 })
	last := len(own) - 1
	return last > 0 && own[last].calls[0].Module != own[last-1].calls[0].Module
}

// risesAtEnd reports whether each of a loop's last steps has a higher peak than the one before.
func (h *history) risesAtEnd(l loop) bool {
	cuts := h.extendCuts(l)
	steps := len(cuts) - 1
	if steps < warmUpSteps+risingSteps || l.mayBeLayers {
		return false
	}
	peakOf := func(step int) int64 { return h.peak(cuts[step], cuts[step+1]+1) }
	for step := steps - risingSteps; step < steps; step++ {
		if peakOf(step) <= peakOf(step-1)+leastRise {
			return false
		}
	}
	return true
}
