// Package evidence is the way from a question to a boundary, a cap and a reserve. It reads no clock and no file.
//
// A question takes four steps:
//
//  1. A Source, which is a Fleet or the BuiltIn data, finds the scope: all results for the question's workload, GPU and driver.
//  2. The ordered list in findBoundary is tried until one of its ways gives a boundary.
//  3. Package sizing adds the margins that this kind of evidence needs.
//  4. buildAnswer adds the notes.
//
// Start reading at Recommend, then findBoundary. RecommendLoop answers for many inputs in one process.
package evidence

import (
	"time"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/replay"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Source is where answers come from: a Fleet or the BuiltIn data.
type Source interface {
	// Model returns the built-in memory model that answers a question. It is nil if the answer comes from a fleet.
	Model(q answer.Question) *workloads.Model

	data() *Data
	// findScope returns the results for the question's workload, GPU and driver, or a *answer.Refusal.
	findScope(q answer.Question) (scope, error)
	// replayModel predicts the boundary of a run by replaying the source's memory model.
	replayModel(in *query) finding
	// findLoopModel returns the memory model for a loop over batches of one size, and a description of that model.
	findLoopModel(in *query, batch int) (*allocator.Family, answer.Evidence, error)
	// listSpans returns the ranges of sizes on a line that a memory model or formula covers, sorted and not overlapping.
	// Sizes that need more than quota may be left out.
	listSpans(l *Line, quota proto.Bytes) [][2]int
}

// Data holds the results that a Source answers from.
type Data struct {
	View    registry.View
	Library Library
	// Index speeds up lookups in View, and is kept between questions. It must not be nil.
	Index *Index
	// At says how fresh View is. Every answer includes it.
	At answer.Stamp
	// Now is the current time, from which the age of each piece of evidence is computed.
	Now time.Time
	// Stop, if set, is called during replays. Once it returns true they end, and the answer must be thrown away.
	Stop func() bool
}

func (d *Data) data() *Data { return d }

// lockIndex locks the index and brings it up to date with the view. The caller must unlock it.
func (d *Data) lockIndex() *Index {
	d.Index.mu.Lock()
	d.Index.followLocked(d.View)
	return d.Index
}

// Library reads memory models and recordings from the trace store. If a read fails, the answer
// uses the next best evidence and mentions the error in its notes.
type Library struct {
	// Family reads a memory model, and Recording reads a compiled trace. Either may be nil, which turns off those replays.
	Family    func(digest proto.Digest) (*allocator.Family, error)
	Recording func(digest proto.Digest) (*allocator.Program, error)
	// Answers, if set, caches the results of replays. Nothing is read from the store for a cached result.
	Answers *replay.Answers
}

// Options change how much work goes into an answer. The zero value gives the full answer.
type Options struct {
	// OneBatchSize promises that the cap is used for exactly this batch size, so it may lie below a distant fail band.
	OneBatchSize bool
	// SkipNoRetry leaves out the no-retry quota of a loop, which takes the most replays.
	SkipNoRetry bool
	// SkipOtherScripts leaves out the replays of esmfold.ListScripts. The answer may be too low, and only guides a search.
	SkipOtherScripts bool
	// Ceiling, if not 0, is the highest quota under which a built-in memory model is replayed.
	Ceiling proto.Bytes
}

// Recommend returns the quota for one run, from the best evidence that the source has. Every error is a *answer.Refusal.
func Recommend(source Source, q answer.Question, o Options) (answer.Recommendation, error) {
	q, s, err := resolve(source, q)
	if err != nil {
		return answer.Recommendation{}, err
	}
	return s.recommend(q, o)
}

// Knows reports whether a source has results for a question's workload and settings, at any size.
func Knows(source Source, q answer.Question) bool {
	_, err := source.findScope(q)
	return err == nil
}

// resolve validates a question, fills in its origin and finds its scope. Every error is a *answer.Refusal.
func resolve(source Source, q answer.Question) (answer.Question, scope, error) {
	if err := q.Validate(); err != nil {
		return q, scope{}, err
	}
	q = WithOrigin(source, q)
	s, err := source.findScope(q)
	return q, s, err
}

// origins lists the origins of results, from the most to the least preferred.
func origins() []proto.Origin {
	return []proto.Origin{proto.OriginMeasured, proto.OriginSimulated, proto.OriginImported}
}

// WithOrigin fills in a question's origin if it has none. It takes the most preferred origin that has results for the
// workload.
func WithOrigin(source Source, q answer.Question) answer.Question {
	if q.Origin != "" {
		return q
	}
	x := source.data().lockIndex()
	defer x.mu.Unlock()
	for _, origin := range origins() {
		if x.answering[nameKey{origin, q.Workload}] > 0 {
			q.Origin = origin
			return q
		}
	}
	q.Origin = proto.OriginMeasured
	return q
}
