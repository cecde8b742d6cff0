package replay

import (
	"sync/atomic"

	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// Source names a program by its content: that of a recording by the trace's
// digest, that of a family by the program's, with the length, batch and chunk size
// that it was asked for.
type Source struct {
	Digest                   proto.Digest
	SeqLen, Batch, ChunkSize int
}

// Key is all that the answer to a question depends on: neither driver nor card is
// part of it. Two cells with the same key have the same prediction.
type Key struct {
	Source
	Settings, Recorded allocator.Settings
	// Whole: the quota counts the whole process, with Overhead beside the allocator.
	Whole          bool
	Overhead, Step proto.Bytes
	Shortcuts
}

// Key is the key of the question, asked of a source; false where the model does not
// know the cell's settings.
func (q Question) Key(of Source) (Key, bool) {
	settings, err := q.settings()
	k := Key{Source: of, Settings: settings, Recorded: q.Recorded, Step: q.Step, Shortcuts: q.Shortcuts}
	if q.Cell.QuotaKind != proto.QuotaAllocator {
		k.Whole, k.Overhead = true, q.Overhead
	}
	return k, err == nil
}

const (
	// maxAnswers is how many answers are kept, of half a KiB or so: those of 100,000
	// cells under two drivers. maxBands bounds their fail bands, all together.
	maxAnswers = 1 << 16
	maxBands   = 1 << 18
)

// Answers keeps what programs have said lately; the oldest goes first. The zero
// value is ready and safe for concurrent use. What it returns is shared and must
// not be changed.
type Answers struct {
	known cache.Cache[Key, Answer]
	made  atomic.Int64
}

// Answer is a prediction with the work that it took. Whoever has a budget counts that again when it is cached, so that
// what a cache holds changes no result.
type Answer struct {
	proto.Prediction
	Work int64
}

// Get returns the answer that was kept for the key.
func (a *Answers) Get(k Key) (Answer, bool) { return a.known.Get(k) }

// Put keeps an answer. Two that were asked the same at once may both keep theirs, which are the same.
func (a *Answers) Put(k Key, answer Answer) {
	a.made.Add(1)
	a.known.Put(k, answer, len(answer.FailBands), cache.Limit{Values: maxAnswers, Weight: maxBands})
}

// Known is Get without the work.
func (a *Answers) Known(k Key) (proto.Prediction, bool) {
	answer, isKnown := a.Get(k)
	return answer.Prediction, isKnown
}

// Keep is Put for a prediction whose work is not known.
func (a *Answers) Keep(k Key, p proto.Prediction) { a.Put(k, Answer{Prediction: p}) }

// Made is how many answers were made, not found here.
func (a *Answers) Made() int { return int(a.made.Load()) }
