package recording

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// tokensBeforeWindow must have been added one by one before equal inputs count as a window that slides.
const tokensBeforeWindow = 8

// kind is the steps that begin with one class of module, and that all train or all do not. Where they are called from
// does not matter: a check before the training is of one kind with the evaluation after it.
type kind struct {
	steps []step
	// follows says of each step that no step of another kind lies between it and the one before.
	follows []bool
	// modules numbers those that its steps call, in the order of their first calls.
	modules map[uint64]int
	// replies are the loops in which describe has found it to add tokens.
	replies []*loop
	// starts are the steps that go on with no reply, as describe has found.
	starts []step
}

func sortIntoKinds(steps []step) (kinds []*kind) {
	type key struct {
		class  string
		trains bool
	}
	byKey := map[key]*kind{}
	var previous *kind
	for _, s := range steps {
		if len(s.calls) == 0 {
			continue
		}
		at := key{s.calls[0].Class, s.trains}
		if byKey[at] == nil {
			byKey[at] = &kind{modules: map[uint64]int{}}
			kinds = append(kinds, byKey[at])
		}
		k := byKey[at]
		k.steps = append(k.steps, s)
		k.follows = append(k.follows, k == previous)
		previous = k
	}
	return kinds
}

// listInputs returns those of a step's calls. One that several calls of a module have gets their largest sizes.
func (k *kind) listInputs(s step) (inputs []proto.StepInput) {
	for _, c := range s.calls {
		if _, isKnown := k.modules[c.Module]; !isKnown {
			k.modules[c.Module] = len(k.modules)
		}
		for _, input := range c.Inputs {
			input.Name = fmt.Sprintf("%d.%s", k.modules[c.Module], input.Name)
			inputs = addInput(inputs, input)
		}
	}
	return inputs
}

// addInput adds an input to a list that has room for it, or raises the sizes of the one with its name.
func addInput(inputs []proto.StepInput, input proto.StepInput) []proto.StepInput {
	input.Shape = input.Shape[:min(len(input.Shape), proto.MaxInputAxes)]
	if known, isKnown := findInput(inputs, input); isKnown {
		for axis, size := range input.Shape {
			known.Shape[axis] = max(known.Shape[axis], size)
		}
		return inputs
	}
	if len(inputs) == proto.MaxStepInputs || len(input.Shape) == 0 {
		return inputs
	}
	input.Shape = slices.Clone(input.Shape)
	return append(inputs, input)
}

func findInput(inputs []proto.StepInput, like proto.StepInput) (_ proto.StepInput, isFound bool) {
	for _, input := range inputs {
		if input.Name == like.Name && len(input.Shape) == len(like.Shape) {
			return input, true
		}
	}
	return proto.StepInput{}, false
}

// describe counts only the first step of each reply, which has the prompt.
func (k *kind) describe() proto.StepKind {
	summary := proto.StepKind{Module: k.steps[0].calls[0].Class, Trains: k.steps[0].trains}
	var firsts [][]proto.StepInput
	var before []proto.StepInput
	bytesByCalls := map[string][]int64{}
	tokens := 0
	for i, s := range k.steps {
		inputs := k.listInputs(s)
		summary.Bytes = max(summary.Bytes, proto.Bytes(s.bytes))
		if !s.trains && k.follows[i] && addsToken(before, inputs, tokens, s.generates) {
			tokens++
			k.replies = lists.AddNew(k.replies, s.loop)
			summary.Tokens = max(summary.Tokens, tokens)
			summary.WithPrompt = max(summary.WithPrompt, measurePrompt(firsts[len(firsts)-1])+tokens)
		} else {
			tokens = 1
			firsts = append(firsts, inputs)
			k.starts = append(k.starts, s)
			calls := fmt.Sprint(len(s.calls), inputs)
			bytesByCalls[calls] = append(bytesByCalls[calls], s.bytes)
			for _, input := range inputs {
				summary.Inputs = addInput(summary.Inputs, input)
			}
		}
		before = inputs
	}
	summary.Count = len(firsts)
	for _, bytes := range bytesByCalls {
		summary.Differs = summary.Differs || (len(summary.Inputs) > 0 && differWidely(bytes))
	}
	for i, input := range summary.Inputs {
		summary.Inputs[i].Varying = listVaryingAxes(input, firsts)
	}
	return summary
}

// widestSpread is how many times the bytes of one step another with the same inputs may take, as when layers are
// dropped at random. Beyond that, the job works on only a part of its inputs.
const widestSpread = 1.5

// differWidely takes the bytes of steps with the same inputs. It leaves out the first, which also fills caches.
func differWidely(bytes []int64) bool {
	later := bytes[1:]
	return len(later) > 1 && float64(slices.Max(later)) > widestSpread*float64(slices.Min(later))
}

// addsToken reports whether a step goes on with a reply of some tokens: each size of its inputs is as in the step
// before, has grown by one, or has fallen to one because a cache holds the rest. The batch may shrink as replies end.
func addsToken(before, inputs []proto.StepInput, tokens int, isInGenerate bool) bool {
	hasMoved := false
	for _, input := range inputs {
		old, _ := findInput(before, input)
		for axis := 1; axis < len(old.Shape); axis++ {
			switch size := input.Shape[axis]; {
			case size == old.Shape[axis]:
			case size == old.Shape[axis]+1, size == 1:
				hasMoved = true
			default:
				return false
			}
		}
	}
	takesOneToken := slices.ContainsFunc(inputs, func(input proto.StepInput) bool {
		return input.IsInteger && len(input.Shape) == 2 && input.Shape[1] == 1
	})
	isInReply := isInGenerate || tokens > 1
	readsCache := takesOneToken && isInReply
	return hasMoved || readsCache || tokens >= tokensBeforeWindow
}

// measurePrompt returns the width of the widest batch of tokens among some inputs, or 0.
func measurePrompt(inputs []proto.StepInput) (width int) {
	for _, input := range inputs {
		if input.IsInteger && len(input.Shape) == 2 {
			width = max(width, input.Shape[1])
		}
	}
	return width
}

// listVaryingAxes takes an input with its largest sizes, and the inputs of each step.
func listVaryingAxes(largest proto.StepInput, steps [][]proto.StepInput) (axes []int) {
	for axis := range largest.Shape {
		var sizes []int
		for _, inputs := range steps {
			if input, isFound := findInput(inputs, largest); isFound {
				sizes = append(sizes, input.Shape[axis])
			}
		}
		if !hasOnlyRemainders(sizes, axis == 0) {
			axes = append(axes, axis)
		}
	}
	return axes
}

// hasOnlyRemainders reports whether all sizes are the largest, except for the rest at the end of each pass over the
// data. A smaller last batch is so common that one full step before it will do. On any other axis it takes two, and
// the rest must always be the same.
func hasOnlyRemainders(sizes []int, isBatch bool) bool {
	largest := slices.Max(sizes)
	full := 0
	rest := 0
	for _, size := range sizes {
		if size == largest {
			full++
			continue
		}
		isLikeOthers := full >= 2 && (rest == 0 || rest == size)
		if full == 0 || (!isBatch && !isLikeOthers) {
			return false
		}
		full = 0
		rest = size
	}
	return true
}
