package memprofile

import (
	"path"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

// Kind is what memory is used for. A recording does not state it: it is inferred from
// the stack that allocated a block, its size and how long it was kept.
type Kind string

// The kinds. Other is whatever the recording does not explain, inputs for example.
const (
	Weights              Kind = "weights"
	WeightCopies         Kind = "autocast's copies of weights"
	Gradients            Kind = "gradients"
	OptimizerState       Kind = "optimizer state"
	Activations          Kind = "activations"
	BackwardTemporaries  Kind = "backward temporaries"
	OptimizerTemporaries Kind = "optimizer temporaries"
	Other                Kind = "other"
)

// phase is the part of a job that a stack belongs to.
type phase uint8

const (
	elsewhere phase = iota
	loading
	forward
	backward
	gradientBuckets
	optimizerSetup
	optimizerUpdate // allocates only temporaries
	optimizerStep   // may allocate either
)

// group makes one of the optimizer's phases.
func (p phase) group() phase { return min(p, optimizerSetup) }

// phaseOfStack lets the innermost telling frame decide, because Lightning runs the
// forward pass inside the optimizer's step.
func phaseOfStack(frames []snapshot.Frame) phase {
	for _, f := range frames {
		if p := phaseOfFrame("/"+f.Short().File, f.Function); p != elsewhere {
			return p
		}
	}
	return elsewhere
}

func phaseOfFrame(file, function string) phase {
	in := func(part string) bool { return strings.Contains(file, part) }
	named := func(names ...string) bool { return slices.Contains(names, function) }
	switch {
	case in("/torch/optim/swa_utils.py"):
		return elsewhere
	case in("/torch/optim/") && named("_init_group", "__init__", "load_state_dict"):
		return optimizerSetup
	case in("/torch/optim/") && strings.Contains(function, "_tensor_") && path.Base(file) != "sgd.py": // SGD creates its momentum there
		return optimizerUpdate
	case in("/torch/optim/"):
		return optimizerStep
	case in("/torch/nn/parallel/distributed.py") && named("_ddp_init_helper", "_pre_forward"):
		return gradientBuckets
	case in("/torch/nn/") && named("_apply", "__init__", "__deepcopy__", "load_state_dict", "flatten_parameters"),
		in("/torch/distributed/fsdp/") && named("__init__", "_alloc_padded_unsharded_flat_param", "init_all_gather_outputs"),
		in("/transformers/core_model_loading.py"), named("from_pretrained", "set_module_tensor_to_device"):
		return loading
	case named("backward"), in("/torch/autograd/") && named("grad"):
		return backward
	case named("forward", "_call_impl", "recompute_fn", "closure", "training_step"), in("/torch/nn/functional.py"):
		return forward
	}
	return elsewhere
}

// phaseAt returns the phase of a request. PyTorch runs the backward pass on threads of
// its own, so a request without a stack belongs to it, if the others have one.
func (a *analysis) phaseAt(event int) phase {
	site := a.rec.SiteAt(event)
	if site == nil && a.recordedStacks && event >= a.rec.Missing.Before {
		return backward
	}
	p, known := a.phases[site]
	if !known {
		p = phaseOfStack(site.Frames())
		a.phases[site] = p
	}
	return p
}

// pass is the end of one backward pass or optimizer step: its last allocation, and the
// first one after it (the number of events if there is none).
type pass struct{ last, next int }

func (a *analysis) findPassEnd(event int) pass {
	p, own := pass{event, event + 1}, a.phaseAt(event).group()
	for ; p.next < len(a.rec.Events); p.next++ {
		if a.rec.Events[p.next].Action != allocator.Alloc {
			continue
		}
		if a.phaseAt(p.next).group() == own {
			p.last = p.next
		} else if own != backward || !a.isRecomputed(p.next) {
			break
		}
	}
	return p
}

// isRecomputed reports whether gradient checkpointing made a request during the backward pass.
func (a *analysis) isRecomputed(event int) bool {
	site := a.rec.SiteAt(event)
	is, known := a.recomputed[site]
	if !known {
		is = slices.ContainsFunc(site.Frames(), func(f snapshot.Frame) bool { return f.Function == "unpack_hook" || f.Function == "backward" })
		a.recomputed[site] = is
	}
	return is
}

// classifyBlocks sets the kind of blocks that are in use together, oldest first.
func (a *analysis) classifyBlocks(blocks []block) {
	weights := map[int64]int{} // by size, those without a gradient so far
	var current pass
	for i := range blocks {
		b := &blocks[i]
		p := a.phaseAt(b.allocated)
		if (p == backward || p == optimizerStep) && b.allocated >= current.next {
			current = a.findPassEnd(b.allocated)
		}
		kept := b.freed > current.next || b.allocated < a.rec.Missing.Before
		switch p {
		case loading:
			b.kind = Weights
		case forward:
			if b.kind = Activations; a.isWorkspace(*b) {
				b.kind = Other
			}
		case gradientBuckets:
			b.kind = Gradients
		case optimizerSetup, optimizerUpdate, optimizerStep:
			if b.kind = OptimizerTemporaries; p == optimizerSetup || p == optimizerStep && (kept || b.freed == len(a.rec.Events)) {
				b.kind = OptimizerState
			}
		case backward:
			b.kind = a.classifyBackward(*b, current, weights)
		case elsewhere:
			b.kind = Other
		}
		if p == loading || p == elsewhere && b.allocated < a.rec.Missing.Before {
			weights[b.size]++
		}
	}
	a.markWeightCopies(blocks)
}

// workspaceSizes are the defaults of cuBLAS and cuBLASLt, which keep one for each thread.
var workspaceSizes = []int64{1 << 20, 8<<20 + 128<<10, 32 << 20}

// isWorkspace reports whether a block of a forward pass has a workspace's size, is never
// freed, and is the only one of that size that its stack asks for.
func (a *analysis) isWorkspace(b block) bool {
	if b.freed < len(a.rec.Events) || !slices.Contains(workspaceSizes, b.size) {
		return false
	}
	if a.requests == nil {
		a.requests = map[sizedSite]int{}
		for i, e := range a.rec.Events {
			if e.Action == allocator.Alloc && slices.Contains(workspaceSizes, e.Size) {
				a.requests[sizedSite{a.rec.SiteAt(i), e.Size}]++
			}
		}
	}
	return a.requests[sizedSite{a.rec.SiteAt(b.allocated), b.size}] == 1
}

type sizedSite struct {
	site *snapshot.Site
	size int64
}

// classifyBackward takes a block for a gradient if it has a weight's size and lasts to
// the end of its backward pass, or if it outlasts the pass and is no workspace.
func (a *analysis) classifyBackward(b block, p pass, weights map[int64]int) Kind {
	switch {
	case b.freed > p.last && weights[b.size] > 0:
		weights[b.size]--
		return Gradients
	case b.freed == len(a.rec.Events) && slices.Contains(workspaceSizes, b.size):
		return Other
	case b.freed > p.next:
		return Gradients
	}
	return BackwardTemporaries
}
