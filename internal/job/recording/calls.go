package recording

import (
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

// phase is the part of a step that an allocation belongs to.
type phase uint8

const (
	inScript phase = iota
	inForward
	inBackward
	inOptimizer
)

// stack is what a Python stack says about steps. Equal stacks are one pointer.
type stack struct {
	phase phase
	// In a forward pass, caller is the stack outside the outermost module, and line is
	// where that module's forward method is.
	caller *snapshot.Site
	line   snapshot.Frame
	// usesWeights says that it ends in a linear layer or a convolution, and
	// hasNoLoop that the outermost module is one of these, or that torch.compile has unrolled it.
	usesWeights, hasNoLoop bool
	// inModule says that it passes through torch.nn. Outside a forward pass, that creates or moves parameters.
	inModule bool
	// generates says that it passes through the generate method of transformers.
	generates bool
	// makesState says that one of PyTorch's optimizers makes its state there.
	makesState bool
}

func isInTorch(f snapshot.Frame, folder string) bool {
	return strings.Contains("/"+f.Short().File, "/torch/"+folder)
}

func readStack(site *snapshot.Site, callers *snapshot.StackTable) *stack {
	frames := site.Frames()
	// Autograd's thread has no stack, or one that starts in PyTorch, as for recomputed checkpoints.
	if len(frames) == 0 || isInTorch(frames[len(frames)-1], "") && frames[len(frames)-1].Function != "<module>" {
		return &stack{phase: inBackward}
	}
	s := &stack{}
	for i, f := range slices.Backward(frames) {
		switch {
		case s.phase == inForward:
		case f.Function == "backward":
			return &stack{phase: inBackward}
		case isInTorch(f, "optim/"): // its closure may still call a module
			s.phase = inOptimizer
		case f.Function == "forward", f.Function == "_call_impl", f.Function == "compile_wrapper":
			s.phase, s.caller = inForward, callers.Add(frames[i+1:])
		}
		s.usesWeights = s.usesWeights || isInTorch(f, "nn/modules/linear.py") || isInTorch(f, "nn/modules/conv.py")
		s.generates = s.generates || strings.HasSuffix(f.File, "transformers/generation/utils.py")
		s.makesState = s.makesState || createsOptimizerState(f)
		s.inModule = s.inModule || isInTorch(f, "nn/modules/")
		if s.line.File == "" {
			s.hasNoLoop = s.hasNoLoop || s.usesWeights || f.Function == "compile_wrapper"
			if f.Function == "forward" {
				s.line = f
			}
		}
	}
	return s
}

// addStacks gives each allocation its stack. The replayed events are the recorded ones, less
// failed requests and forced releases, so the allocations of both come in the same order.
func (r *Run) addStacks(h *history) {
	known, callers, next := map[*snapshot.Site]*stack{}, snapshot.NewStackTable(), 0
	for i := range int32(len(h.ops)) {
		if !h.allocates(i) {
			h.ops[i].stack = h.ops[i-1].stack
			continue
		}
		e, all := h.events[h.ops[i].event], r.stacks.Events
		for next < len(all) && (all[next].Action != e.Action || all[next].Addr != e.Addr || all[next].Size != e.Size) {
			next++
		}
		if next == len(all) {
			return
		}
		site := r.stacks.SiteAt(next)
		if next++; known[site] == nil {
			known[site] = readStack(site, callers)
		}
		h.ops[i].stack = known[site]
	}
}

func (h *history) phase(i int32) phase {
	if i == never || h.ops[i].stack == nil {
		return inScript
	}
	return h.ops[i].stack.phase
}

// call is one call of an outermost module, with the backward pass and optimizer step that follow.
type call struct {
	*stack              // of its first allocation
	allocations []int32 // of the forward pass, without workspaces
	end         int32   // the last allocation outside the script
	updates     bool
}

// findCalls returns the calls of outermost modules.
func (h *history) findCalls() (calls []call) {
	var c call
	previous, left, lasting := inScript, true, map[int64]bool{32 << 20: true, 8320 << 10: true, 1 << 20: true}
	for i := int32(h.first); int(i) < len(h.ops); i++ {
		s := h.ops[i].stack
		if s == nil || !h.allocates(i) {
			continue
		}
		// A forward pass may take gradients itself, and then goes on where it was.
		if s.phase == inForward && (left || s.caller != c.caller || previous == inBackward && s == c.stack) {
			calls = append(calls, h.splitRepeats(c)...)
			c, left = call{stack: s}, false
		}
		// A kernel's workspace comes right after its result. cuBLAS keeps its own, of one of these sizes.
		if len(c.allocations) > 0 && s == h.ops[c.end].stack && (h.isWorkspace(i) || h.ops[i].partner == never && lasting[h.size(i)]) {
			delete(lasting, h.size(i))
		} else if s.phase == inForward {
			c.allocations = append(c.allocations, i)
		}
		if s.phase != inScript {
			c.end, c.updates = i, c.updates || s.phase == inOptimizer
		}
		previous, left = s.phase, left || s.phase == inScript || s.phase == inOptimizer
	}
	return append(calls, h.splitRepeats(c)...)
}

// splitRepeats separates calls that have no allocation between them, as in `for x in batches_on_gpu: net(x)`.
// A forward method that is nothing but a loop over layers, like Sequential's, repeats its stacks
// in the same way. It has weights for each of those layers, though.
func (h *history) splitRepeats(c call) (calls []call) {
	if c.stack == nil {
		return nil
	}
	all := c.allocations
	starts, oneLine := h.findRestarts(all), !slices.ContainsFunc(all, func(op int32) bool { return h.ops[op].stack.line != c.line })
	layers, distinct := h.countLayers(all)
	holdsLayers := !oneLine && len(all) >= 2*distinct*(len(starts)+1)
	if !holdsLayers && !c.hasNoLoop && layers <= int(h.ops[all[0]].blocks) {
		return []call{c}
	}
	from := 0
	for _, to := range starts {
		calls, from = append(calls, call{stack: c.stack, allocations: all[from:to], end: all[to-1]}), to
	}
	c.allocations = all[from:]
	return append(calls, c)
}

// countLayers returns how many linear layers and convolutions made some allocations, and from how many different stacks these come.
func (h *history) countLayers(allocations []int32) (layers, stacks int) {
	distinct := map[*stack]bool{}
	for i, op := range allocations {
		s := h.ops[op].stack
		if distinct[s] = true; s.usesWeights && (i == 0 || s != h.ops[allocations[i-1]].stack) {
			layers++
		}
	}
	return layers, len(distinct)
}

// findRestarts returns where a list of allocations begins again: after its period if its stacks
// and sizes repeat exactly, or else where its first stack follows its last.
func (h *history) findRestarts(all []int32) (starts []int) {
	n, stackAt := len(all), func(i int) *stack { return h.ops[all[i]].stack }
	for _, withSizes := range []bool{true, false} {
		for period := 1; period <= n/2; period++ {
			i := period
			for n%period == 0 && i < n && stackAt(i) == stackAt(i-period) && (!withSizes || h.size(all[i]) == h.size(all[i-period])) {
				i++
			}
			if i == n {
				for start := period; start < n; start += period {
					starts = append(starts, start)
				}
				return starts
			}
		}
	}
	for i := 1; i < n && stackAt(0) != stackAt(n-1); i++ {
		if stackAt(i) == stackAt(0) && stackAt(i-1) == stackAt(n-1) {
			starts = append(starts, i)
		}
	}
	return starts
}

// joinGraphs joins calls that share a backward pass, as when the script itself loops over layers.
// That pass frees the activations of them all.
func (h *history) joinGraphs(calls []call) (joined []call) {
	var until int32 // the last free of the first call's activations by a backward pass
	for _, c := range calls {
		if n := len(joined) - 1; until > c.allocations[0] && h.phase(joined[n].end) == inForward {
			joined[n] = call{joined[n].stack, append(joined[n].allocations, c.allocations...), c.end, c.updates}
		} else {
			c.allocations = slices.Clip(c.allocations)
			joined, until = append(joined, c), 0
			for _, op := range c.allocations {
				if freed := h.ops[op].partner; h.phase(freed) == inBackward {
					until = max(until, freed)
				}
			}
		}
	}
	return joined
}
