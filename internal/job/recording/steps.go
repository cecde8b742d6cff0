package recording

import (
	"slices"

	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

// A job's steps are read from the Python stacks of its allocations. Whatever happens inside an
// outermost module is one call, however often its layers repeat. A step begins with a call that
// follows an optimizer step, or that repeats a call of the current step.

// loop is the steps that begin with a call from the same place.
type loop struct {
	cuts   []int32 // step i, and other work after it, is the operations from cuts[i] up to cuts[i+1]
	period int32   // the median number of operations of a step
	peak   int64   // the most bytes in use; set by describeInputs
	// forward has the allocations of each step's forward passes. runs has the steps at which
	// the loop starts anew, after other calls or other lines of the script: at each epoch or prompt.
	forward [][]int32
	runs    []int
	// guessed says that there were no stacks to read it from. It then has only cuts and period.
	guessed, mayBeLayers bool
	// trains says that an optimizer takes some of its steps, and generates that they are the tokens of replies.
	trains, generates bool
}

func (l loop) steps() int  { return len(l.cuts) - 1 }
func (l loop) last() int32 { return l.cuts[l.steps()] }

func newLoop(cuts []int32) loop {
	lengths := make([]int32, len(cuts)-1)
	for i := range lengths {
		lengths[i] = cuts[i+1] - cuts[i]
	}
	slices.Sort(lengths)
	return loop{cuts: cuts, period: lengths[len(lengths)/2]}
}

// findFirstCallers returns the callers with which steps begin. Others, like that of a loss, go on with a step.
func findFirstCallers(calls []call) map[*snapshot.Site]bool {
	first, called := map[*snapshot.Site]bool{}, map[any]bool{}
	for i, c := range calls {
		sameClass := called[c.line] && !isInTorch(c.line, "")
		if i == 0 || calls[i-1].updates || called[c.caller] || sameClass {
			first[c.caller] = true
		}
		if first[c.caller] {
			clear(called)
		}
		called[c.caller], called[c.line] = true, true
	}
	return first
}

// findClosingCallers returns the callers that do the same work after the last step of each run, like the decoder
// after a sampler's loop. Their work does not make that step a larger input.
func (h *history) findClosingCallers(calls []call, first map[*snapshot.Site]bool) map[*snapshot.Site]bool {
	places, closing := map[*snapshot.Site][]int{}, map[*snapshot.Site]bool{}
	for i, c := range calls {
		places[c.caller] = append(places[c.caller], i)
	}
	sameSize := func(a, b int32) bool { return h.size(a) == h.size(b) }
	for i := len(calls) - 1; i >= 0 && !first[calls[i].caller]; i-- {
		at, regular := places[calls[i].caller], true
		for n := 1; n < len(at) && regular; n++ {
			regular = (at[n]-at[n-1])*len(at) == len(calls) && slices.EqualFunc(calls[at[n]].allocations, calls[at[0]].allocations, sameSize)
		}
		closing[calls[i].caller] = regular
	}
	return closing
}

// groupSteps sorts the steps into loops.
func (h *history) groupSteps(calls []call) (loops []loop) {
	first, index, current := findFirstCallers(calls), map[*snapshot.Site]int{}, -1
	closing := h.findClosingCallers(calls, first)
	var previousEnd int32
	var preparedBefore map[*stack]bool // the script's allocations before the previous step
	for i, c := range calls {
		if first[c.caller] {
			n, known := index[c.caller]
			if !known {
				n, index[c.caller], loops = len(loops), len(loops), append(loops, loop{cuts: []int32{0}})
			}
			l, cut, prepared := &loops[n], c.allocations[0], map[*stack]bool{}
			startsRun, lasts := n != current, i == 0
			for op := cut - 1; op > previousEnd; op-- { // the batch belongs to the step, unless it is kept
				if lasts = lasts || h.ops[op].partner == never; !lasts && h.ops[op].live <= h.ops[cut].live {
					cut = op
				}
				if h.allocates(op) {
					prepared[h.ops[op].stack], startsRun = true, startsRun || l.steps() > 1 && !preparedBefore[h.ops[op].stack]
				}
			}
			if preparedBefore = prepared; startsRun {
				l.runs = append(l.runs, l.steps())
			}
			l.cuts[l.steps()] = cut
			l.cuts, l.forward, current = append(l.cuts, 0), append(l.forward, nil), n
		}
		l := &loops[current]
		previousEnd, l.trains, l.generates = c.end, l.trains || c.updates, l.generates || c.generates
		if l.cuts[l.steps()] = c.end; !closing[c.caller] {
			l.forward[l.steps()-1] = append(l.forward[l.steps()-1], c.allocations...)
		}
	}
	for i, l := range loops {
		loops[i].period = newLoop(l.cuts).period
	}
	return loops
}

// findSteps returns the job's operations and loops, and its number of steps; 0 if they are only guessed.
func (r *Run) findSteps() (h *history, steps int) {
	h = newHistory(r.events, r.gaps.Before)
	if r.stacks != nil {
		r.addStacks(h)
	}
	h.loops = h.groupSteps(h.joinLayers(h.joinGraphs(h.findCalls())))
	for _, l := range h.loops {
		steps += l.steps()
	}
	temporaries := 0 // of the script, less those of modules
	for i := range int32(len(h.ops)) {
		if h.ops[i].partner > i && h.phase(i) == inScript {
			temporaries++
		} else if h.ops[i].partner > i {
			temporaries--
		}
	}
	if steps > 1 || steps == 1 && temporaries <= int(h.ops[h.loops[0].cuts[0]].blocks) {
		return h, steps
	}
	h.loops = nil
	if l, nested := h.guessLoop(); l.cuts != nil {
		l.mayBeLayers = !nested && h.hasWeightsPerStep(l)
		h.loops = []loop{l}
	}
	return h, 0
}
