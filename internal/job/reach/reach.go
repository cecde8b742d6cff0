// Package reach decides whether a job's recordings have reached the sizes that they are filed under. A job that pads
// each batch to its longest text, and is swept for a few steps, may never meet a batch of the swept length.
//
// Each kind of step is judged by itself, by the shapes of its inputs. It has reached the length if an axis has that
// size. If none has, the length may be counted in another unit, so the package compares the job's recordings:
//
//   - Steps whose inputs differ have fallen short, unless their largest keeps one relation to the length.
//   - Steps that are all alike have fallen short if they followed the length in shorter cells, and no longer do.
//
// The inputs are the tensors that a job passes to its outermost modules. Steps that train are one kind and steps that
// do not another, and so are those that begin with another class of module. Steps that are all alike also fall short if
// they are shorter tokens, and either nothing in the job's training follows the length, or they are an evaluation's
// only batch. In a job without training, all steps count as its training here.
//
// Steps with equal inputs of the full length may still work on only a part of them, which shows in their bytes. And a
// few training steps say too little about other tokens whose length varies, such as the labels of a translation.
//
// A training job has also fallen short, whatever its shapes, if its recording ends before its memory has settled.
//
// Nor does a recording show what the real job needs if the arguments for its sweep have shortened a loop whose memory
// rises. FindHiddenGrowth judges that.
//
// Agents only report shapes, and the coordinator judges them, because only it has all of a job's cells to compare. The
// price is that every recording of a user's job notes its stacks and inputs.
// For 101 steps of a BERT with six layers on the virtual RTX 5090, that took 5 to 10 % more processor time, and
// PyTorch's snapshot grew from 17 to 22 MB.
//
// The package is pure. Start reading at FindShortfalls.
package reach

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Cell is a size, with the steps of each of its recordings.
type Cell struct {
	SeqLen, Batch int
	Recordings    []*proto.Steps
}

// Shortfall is a cell in which one kind of step has not reached the size.
type Shortfall struct {
	SeqLen, Batch int
	Trains        bool
	// IsOfBatch says that it lacks rows, and not length.
	IsOfBatch bool
	// Reached is the length or batch size that it came to, or 0 if that is not known.
	Reached int
	// IsOfOtherTokens says that it has the length, but saw too few of some other tokens whose length varies, such as
	// its labels. Reached is then the longest of those.
	IsOfOtherTokens bool
	// Settling is set if the job has trained for too few steps. The fields above then say nothing of its inputs.
	Settling proto.Settling
}

// FindShortfalls returns one for each cell of a job in which no recording has reached the size, sorted by size.
// takesLength says that the job is told the length. Otherwise that is only a name for its one size.
func FindShortfalls(cells []Cell, takesLength bool) (shortfalls []Shortfall) {
	j := newJob(cells, takesLength)
	for _, cell := range cells {
		var found []Shortfall
		for _, steps := range cell.Recordings {
			if short, isShort := j.judge(cell, steps); isShort {
				found = append(found, short)
			}
		}
		if len(found) > 0 && len(found) == len(cell.Recordings) {
			furthest := slices.MaxFunc(found, func(a, b Shortfall) int { return a.Reached - b.Reached })
			shortfalls = append(shortfalls, furthest)
		}
	}
	slices.SortStableFunc(shortfalls, func(a, b Shortfall) int { return cmp.Or(a.SeqLen-b.SeqLen, a.Batch-b.Batch) })
	return shortfalls
}

// judge returns the first shortfall of one recording.
func (j *job) judge(cell Cell, steps *proto.Steps) (_ Shortfall, isShort bool) {
	if steps.Settling.FallsShort() {
		return Shortfall{SeqLen: cell.SeqLen, Batch: cell.Batch, Trains: true, Settling: steps.Settling}, true
	}

	kinds := lists.Map(steps.Kinds, func(k proto.StepKind) kind { return j.open(cell, k) })
	trains := slices.ContainsFunc(kinds, func(k kind) bool { return k.Trains })
	lengthIsOfReply := slices.ContainsFunc(kinds, kind.writesLength)
	for _, k := range kinds {
		short := Shortfall{SeqLen: cell.SeqLen, Batch: cell.Batch, Trains: k.Trains}
		isMain := k.Trains == trains
		hasOwnLength := !k.Trains && (lengthIsOfReply || isSmallSample(kinds, k))
		// Several steps that are alike show that an evaluation has a length of its own. One does not.
		mayBeByChance := k.Count == 1 && k.Tokens == 0 && !isSmallBesideTraining(kinds, k)
		mustFollow := isMain || mayBeByChance
		staysBelow := mustFollow && j.takesLength && neverComesClose(kinds, k)
		if !hasOwnLength && (staysBelow || k.fallsShort()) {
			short.Reached = k.measureLongest()
			return short, true
		}
		short.Reached = k.measureOtherTokens()
		if k.Trains && k.Count < manySteps && short.Reached > 0 {
			short.IsOfOtherTokens = true
			return short, true
		}
		// An evaluation may well have less data than one batch.
		short.Reached = k.countMissingRows()
		if isMain && short.Reached > 0 {
			short.IsOfBatch = true
			return short, true
		}
	}
	return Shortfall{}, false
}

// neverComesClose reports whether a kind's tokens are fewer than the length, and nothing shows that any steps like its
// own follow the length. That is all there is to see of a single step, in a sweep of one length.
func neverComesClose(kinds []kind, k kind) bool {
	mayFollow := func(other kind) bool {
		counts := other.Trains == k.Trains || other.Tokens > 0
		return other.writesLength() || (counts && other.mayFollowLength())
	}
	return k.measureTokens() > 0 && !slices.ContainsFunc(kinds, mayFollow) && !decodesSignal(kinds, k)
}

// decodesSignal reports whether a kind writes tokens for what an encoder has made of a sound or an image. The length is
// then that of the encoder's input, which is judged by itself, and says nothing of the few tokens that start a reply.
func decodesSignal(kinds []kind, k kind) bool {
	isOfFloats := func(input proto.StepInput) bool { return !input.IsInteger }
	encodesSignal := func(other kind) bool {
		return !other.Trains && other.Tokens == 0 && len(other.Inputs) > 0 && isOfFloats(other.Inputs[0])
	}
	return k.Tokens > 0 && slices.ContainsFunc(k.Inputs, isOfFloats) && slices.ContainsFunc(kinds, encodesSignal)
}

// sampleRoom is how many times a sample must fit into a training step, since attention grows faster than the length.
const sampleRoom = 4

// isSmallSample reports whether a kind generates from prompts that are the same in all cells, and would stay far below
// the job's training even if they had the full length.
func isSmallSample(kinds []kind, k kind) bool {
	return k.Tokens > 0 && k.bytes.byLength == nil && isSmallBesideTraining(kinds, k)
}

// isSmallBesideTraining reports whether a kind would stay far below the job's training even at the full length.
func isSmallBesideTraining(kinds []kind, k kind) bool {
	if k.Bytes == 0 || k.measureTokens() == 0 {
		return false
	}
	atFullLength := k.Bytes / proto.Bytes(k.measureTokens()) * proto.Bytes(k.length)
	return slices.ContainsFunc(kinds, func(other kind) bool {
		return other.Trains && other.Bytes >= sampleRoom*atFullLength
	})
}
