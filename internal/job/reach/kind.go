package reach

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// kind is one kind of step in one recording.
type kind struct {
	proto.StepKind
	size
	axes         []axis
	bytes, count *series
}

// axis is one axis of an input, or the tokens of the longest reply.
type axis struct {
	*series
	value  int
	varies bool
	// isBesideVarying says that another axis of its tensor, other than the first, varies, or that it is the last of a
	// tensor of floats beside such a one. It is then the batch or the features, whatever its size.
	isBesideVarying bool
}

func (j *job) open(cell Cell, summary proto.StepKind) kind {
	k := kind{StepKind: summary, size: size{cell.SeqLen, cell.Batch}}
	k.bytes = j.series[keyOf(summary, ofBytes, 0)]
	k.count = j.series[keyOf(summary, ofCount, 0)]
	anyLengthVaries := slices.ContainsFunc(summary.Inputs, hasVaryingLength)
	for _, input := range summary.Inputs {
		lengthVaries := hasVaryingLength(input)
		for i, value := range input.Shape {
			if i == 0 && !input.IsOfFirstModule() { // a loss may get all tokens of the batch in one row
				continue
			}
			a := axis{series: j.series[keyOf(summary, input.Name, i)], value: value}
			a.varies = slices.Contains(input.Varying, i) && (i > 0 || !lengthVaries)
			isFeatures := anyLengthVaries && !input.IsInteger && i == len(input.Shape)-1
			a.isBesideVarying = !a.varies && (lengthVaries || isFeatures)
			k.axes = append(k.axes, a)
		}
	}
	if summary.Tokens > 0 {
		k.axes = append(k.axes, axis{series: j.series[keyOf(summary, ofTokens, 0)], value: summary.Tokens})
	}
	return k
}

func hasVaryingLength(input proto.StepInput) bool {
	return slices.ContainsFunc(input.Varying, func(axis int) bool { return axis > 0 })
}

// mayBeLength reports whether an axis can be the one that the sweep sets. One that is the same at other lengths is not.
func (a axis) mayBeLength() bool {
	if a.varies || a.byLength != nil {
		return true
	}
	return !a.isCompared && !a.isBesideVarying
}

func (k kind) hasLength() bool {
	return slices.ContainsFunc(k.axes, func(a axis) bool { return a.mayBeLength() && coversLength(a.value, k.length) })
}

// writesLength reports whether the length is that of the kind's replies, with or without their prompts.
func (k kind) writesLength() bool {
	return k.Tokens > 0 && (isNear(k.Tokens, k.length) || isNear(k.WithPrompt, k.length))
}

// fallsShort reports whether the kind's inputs differ or stop following the length, and have not reached it.
func (k kind) fallsShort() bool {
	if k.hasLength() {
		return k.Differs && !k.bytes.keepsPace(k.length)
	}
	varying := lists.Keep(k.axes, func(a axis) bool { return a.varies })
	following := lists.Keep(k.axes, func(a axis) bool { return !a.varies && a.byLength != nil })
	here := func(a axis) point { return point{k.length, a.value} }
	switch {
	case slices.ContainsFunc(varying, func(a axis) bool { return a.keepsRelation(here(a), k.Count) }):
		return false
	case slices.ContainsFunc(varying, func(a axis) bool { return a.wasLengthBefore(k.length) }):
		return true
	case slices.ContainsFunc(following, func(a axis) bool { return !a.hasStopped(here(a)) }):
		return false
	case len(varying) > 0, k.Differs && len(k.Inputs) == 0:
		return true
	}
	// A job that cuts a longer input into more pieces of one size has reached it.
	return len(following) > 0 && !hasGrown(k.count.byLength, point{k.length, k.Count})
}

// mayFollowLength reports whether anything about the kind has the length, or more, or grows with it.
func (k kind) mayFollowLength() bool {
	grows := k.bytes.byLength != nil || k.count.byLength != nil
	follows := slices.ContainsFunc(k.axes, func(a axis) bool { return a.byLength != nil })
	isLongEnough := k.hasLength() || k.measureTokens() >= k.length
	return grows || follows || isLongEnough
}

// measureTokens returns the largest axis of the kind's batches of tokens, or 0 if it has none.
func (k kind) measureTokens() (longest int) {
	for _, input := range k.Inputs {
		if input.IsInteger && len(input.Shape) == 2 {
			longest = max(longest, input.Shape[0], input.Shape[1])
		}
	}
	return longest
}

// measureOtherTokens returns the width of the widest batch of tokens that varies and stays below the length, or 0.
func (k kind) measureOtherTokens() (widest int) {
	for _, input := range k.Inputs {
		isTokens := input.IsInteger && len(input.Shape) == 2
		if isTokens && hasVaryingLength(input) && input.Shape[1] < k.length-leastPadding {
			widest = max(widest, input.Shape[1])
		}
	}
	return widest
}

// measureLongest returns how far a kind that falls short has come, or 0 if its inputs are not counted like the length.
func (k kind) measureLongest() (longest int) {
	for _, a := range k.axes {
		if a.varies || a.byLength != nil {
			longest = max(longest, a.value)
		}
	}
	if longest == 0 {
		longest = k.measureTokens()
	}
	if longest >= k.length {
		return 0
	}
	return longest
}

// countMissingRows returns the rows of the kind's largest batch, if it had the batch size in a smaller cell and lacks
// it here. Otherwise it returns 0, also for a job that cuts a larger batch into more pieces.
func (k kind) countMissingRows() (rows int) {
	wasBatch := func(p point) bool { return p.at < k.batch && p.value == p.at }
	for _, a := range k.axes {
		if slices.ContainsFunc(a.byBatch, wasBatch) {
			rows = max(rows, a.value)
		}
	}
	if rows >= k.batch || hasGrown(k.count.byBatch, point{k.batch, k.Count}) {
		return 0
	}
	return rows
}

// hasGrown reports whether a point lies above one of a line's earlier ones.
func hasGrown(line []point, here point) bool {
	return slices.ContainsFunc(line, func(p point) bool { return p.at < here.at && p.value < here.value })
}
