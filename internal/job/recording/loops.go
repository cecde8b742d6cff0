package recording

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/reach"
	"github.com/oomfleet/oomfleet/proto"
)

// describeLoops returns proto.Steps.Loops. Each loop is judged by itself, so a job that generates has one over the
// tokens of a reply, which always rises, and one over its prompts, which rises only if the job keeps its replies.
// summaries has the description of each kind.
func (h *history) describeLoops(
	steps []step, kinds []*kind, summaries []proto.StepKind, varies map[*loop]bool,
) []proto.Loop {
	var loops []proto.Loop
	onlyWrites := map[*loop]bool{}
	for i, k := range kinds {
		if !k.writesReplies(summaries[i]) {
			continue
		}
		for _, s := range k.steps { // an evaluation may be of the same kind, but is a loop of its own
			onlyWrites[s.loop] = onlyWrites[s.loop] || s.generates || slices.Contains(k.replies, s.loop)
		}
		prompts := lists.Keep(k.starts, func(s step) bool { return onlyWrites[s.loop] })
		loops = append(loops, h.describeReplies(prompts, summaries[i])...)
	}
	for _, s := range steps {
		if s.trains {
			delete(onlyWrites, s.loop)
		}
	}

	for i := range h.loops {
		if l := &h.loops[i]; !onlyWrites[l] {
			loops = append(loops, h.describeLoop(l, steps, varies)...)
		}
	}

	rising := lists.Keep(loops, func(l proto.Loop) bool { return l.Rises })
	if len(rising) == 0 {
		return nil
	}
	steady := lists.Keep(loops, func(l proto.Loop) bool { return !l.Rises })
	loops = append(lists.AddNew(nil, rising...), lists.AddNew(nil, steady...)...)
	return loops[:min(len(loops), proto.MaxLoops)]
}

// writesReplies is reach.Generates, but also finds replies that have been cut down to a token or two.
func (k *kind) writesReplies(summary proto.StepKind) bool {
	isInGenerate := slices.ContainsFunc(k.steps, func(s step) bool { return s.generates })
	allHaveTwoTokens := summary.Tokens == 2 && len(k.steps) == 2*summary.Count
	return reach.Generates(summary) || allHaveTwoTokens || (isInGenerate && !summary.Trains && takesTokens(summary))
}

// takesTokens tells a decoder from the encoder of a sound or a picture, which transformers' generate calls too.
func takesTokens(summary proto.StepKind) bool { return measurePrompt(summary.Inputs) > 0 }

// describeReplies returns the loop over a reply's tokens, and the one over the prompts. It takes the first step of each
// reply. There are none if the job reads its prompts in another line, which is then a loop like any other.
func (h *history) describeReplies(firsts []step, summary proto.StepKind) []proto.Loop {
	tokens := proto.Loop{Steps: max(1, summary.Tokens), Rises: true, WritesTokens: true, WithPrompt: summary.WithPrompt}
	if len(firsts) == 0 {
		return []proto.Loop{tokens}
	}

	prompts := proto.Loop{Steps: len(firsts)}
	if firsts[0].loop != nil { // otherwise the steps have no place in the recording
		starts := lists.Map(firsts, func(s step) int32 { return s.start })
		prompts.Rises = h.keepsMore(starts, slices.ContainsFunc(summary.Inputs, hasVaryingAxis))
	}
	return []proto.Loop{tokens, prompts}
}

// describeLoop returns two loops for one that starts anew for each epoch or input: the inner one and the outer one.
func (h *history) describeLoop(l *loop, steps []step, varies map[*loop]bool) []proto.Loop {
	whole := proto.Loop{Steps: l.steps(), Rises: h.risesIn(l, steps, varies)}
	if l.guessed || endsWithLayers(steps, l) {
		return []proto.Loop{whole}
	}
	starts := l.cuts[:l.steps()]
	whole.Rises = whole.Rises || h.keepsMore(starts, varies[l])
	if len(l.runs) < 2 {
		return []proto.Loop{whole}
	}

	inner := proto.Loop{Rises: whole.Rises}
	for i, end := range append(slices.Clone(l.runs[1:]), l.steps()) {
		inner.Steps = max(inner.Steps, end-l.runs[i])
	}
	if inner.Steps == 1 {
		return []proto.Loop{whole}
	}

	// The outer loop rises with the inner one, unless the job has let go of what that kept when it starts anew.
	lastRun := l.runs[len(l.runs)-1]
	hasLetGo := h.ops[starts[lastRun]].live+leastRise < h.ops[starts[lastRun-1]].live
	runStarts := lists.Map(l.runs, func(step int) int32 { return starts[step] })
	outer := proto.Loop{Steps: len(l.runs), Rises: (whole.Rises && !hasLetGo) || h.keepsMore(runStarts, varies[l])}
	if inner.Rises || outer.Rises {
		return []proto.Loop{inner, outer}
	}
	return []proto.Loop{inner, outer, whole}
}

// keepsMore reports whether each of a loop's last steps leaves more behind than it found. It takes the first operation
// of each step, and needs only three steps, since a loop that is shortened for a sweep may have no more. The first
// step fills caches, and nothing marks the end of the last one, so it judges those in between.
func (h *history) keepsMore(starts []int32, isUneven bool) bool {
	last := len(starts) - 1
	if last < 2 {
		return false
	}
	for step := max(1, last-risingSteps); step < last; step++ {
		balance := h.balanceStep(starts[step], starts[step+1])
		hasGrown := !isUneven && balance.bytes > leastRise
		if !hasGrown && balance.piledUp <= leastRise {
			return false
		}
	}
	return true
}

// stepBalance is what one step adds to the memory in use.
type stepBalance struct {
	// bytes are those that it keeps, less those of earlier steps that it frees.
	bytes int64
	// piledUp are the bytes that it keeps from lines which then hold more blocks than before. Unlike bytes, that does
	// not depend on whether its input is longer or shorter than the one before.
	piledUp int64
}

// balanceStep leaves out gradients and the optimizer's state, which come and go with a cycle of accumulation.
func (h *history) balanceStep(from, to int32) (balance stepBalance) {
	allBlocks := 0
	blocks := map[*stack]int{}
	kept := map[*stack]int64{}
	for op := from; op < to; op++ {
		allocation := op
		if !h.allocates(op) {
			allocation = h.ops[op].partner
		}
		if phase := h.phase(allocation); phase == inBackward || phase == inOptimizer {
			continue
		}

		line := h.ops[allocation].stack
		switch freedAt := h.ops[allocation].partner; {
		case allocation < from:
			allBlocks--
			blocks[line]--
			balance.bytes -= h.size(allocation)
		case freedAt == never || freedAt >= to:
			allBlocks++
			blocks[line]++
			kept[line] += h.size(allocation)
			balance.bytes += h.size(allocation)
		}
	}

	for line, added := range blocks {
		if added > 0 && allBlocks > 0 {
			balance.piledUp += kept[line]
		}
	}
	return balance
}
