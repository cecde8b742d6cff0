// Package evidence works out how much GPU memory a job needs, and which limits to set. It reads no clock and no file.
//
// It takes four steps:
//
//  1. A Source (a Fleet or the BuiltIn data) looks up all results for the job's workload, GPU and driver.
//  2. findBoundary tries several methods, most exact first, and returns a boundary with its kind of evidence.
//  3. Package sizing turns that kind into margins.
//  4. buildAnswer adds warnings for the user.
//
// Start reading at Recommend, then findBoundary. RecommendLoop handles many inputs in one process, and Group gives
// the same answers to a fleet's formulas and check runs.
package evidence

import (
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/replay"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Source supplies the measurements behind a recommendation. It is either a Fleet or the BuiltIn data.
type Source interface {
	// Model returns the built-in memory model of the job's workload. It is nil if the source is a fleet.
	Model(q answer.Question) *workloads.Model

	data() *Data
	// findScope returns the results for the question's workload, GPU and driver, or a *answer.Refusal.
	findScope(q answer.Question) (scope, error)
	// replayModel predicts a job's memory need by running its predicted allocations through a simulated allocator.
	replayModel(in *query) finding
	// findLoopModel returns the memory model for a job with many batches of one size, and a description of that model.
	findLoopModel(in *query, batch int) (*allocator.Family, answer.Evidence, error)
	// listSpans returns the sorted, disjoint ranges of lengths or batch sizes that a memory model or formula covers. Sizes
	// that exceed the given memory limit may be left out.
	listSpans(l *Line, quota proto.Bytes) [][2]int
}

// Data holds a snapshot of the stored measurements, and what is needed to search and replay them.
type Data struct {
	View    registry.View
	Library Library
	// Index speeds up lookups in View, and is kept between questions. It must not be nil.
	Index *Index
	// At says how up to date the database snapshot is. It is copied into every recommendation.
	At answer.Stamp
	// Now is the current time, from which the age of each piece of evidence is computed.
	Now time.Time
	// Stop, if set, is polled during simulations. Once it returns true they end, and the result must be discarded.
	Stop func() bool
	// WaitTurn, if set, is called before each replay; see memorymodel.Replayer.
	WaitTurn func() (done func())

	// memo has what formulas and questions about several drivers have worked out, so those serve one goroutine.
	memo map[memoKey]any
}

// memoKey is the name of a value, and all that it depends on.
type memoKey [7]any

// remember computes a value once for each key. With it, a look at all formulas does not repeat for each group what
// they have in common.
func remember[T any](d *Data, key memoKey, compute func() T) T {
	value, known := d.memo[key].(T)
	if !known {
		if d.memo == nil {
			d.memo = map[memoKey]any{}
		}
		value = compute()
		d.memo[key] = value
	}
	return value
}

func (d *Data) data() *Data { return d }

// lockIndex locks the index and brings it up to date with the view. The caller must unlock it.
func (d *Data) lockIndex() *Index {
	d.Index.mu.Lock()
	d.Index.followLocked(d.View)
	return d.Index
}

// Library loads memory models and allocation traces from storage. If loading fails, the recommendation falls back to a
// less exact method and mentions the error in its notes.
type Library struct {
	// Family loads a memory model, and Recording loads an allocation trace. Either may be nil if none is available.
	Family    func(digest proto.Digest) (*allocator.Family, error)
	Recording func(digest proto.Digest) (*allocator.Program, error)
	// Answers, if set, caches the results of replays. Nothing is read from the store for a cached result.
	Answers *replay.Answers
}

// Options trade the completeness of a recommendation for speed. The zero value gives the full recommendation.
type Options struct {
	// OneBatchSize promises that the memory limit is used for exactly this batch size. A low limit that works may then be
	// recommended even if some much higher limits fail through fragmentation.
	OneBatchSize bool
	// SkipNoRetry skips the slow search for the limit at which a job with many inputs never makes the allocator retry.
	SkipNoRetry bool
	// SkipOtherScripts simulates only the recorded way of calling ESMFold. The result may be too low, so it is only good
	// for guiding a search.
	SkipOtherScripts bool
	// Quick tries only a sample of the caps where an exact replay of a memory model would try thousands.
	Quick bool
	// Ceiling, if not 0, is the highest memory limit that is simulated for a built-in workload.
	Ceiling proto.Bytes
	// Floor, if not 0, is the lowest limit that a Quick replay tries. A boundary that is not above it may be too high.
	Floor proto.Bytes
	// Screen lets a Quick replay skip the less likely scenarios of a size that stays well below the floor.
	Screen bool
	// ForCheck leaves out the allowances for what a model of epochs only guesses. The check run is there to settle
	// those guesses, and with the allowances it would find an exact model too high.
	ForCheck bool
}

// Recommend returns the GPU memory limit for one run of a job, from the best evidence that the source has. Every error
// is a *answer.Refusal.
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

// resolve validates a question, chooses the origin of its data, and looks up the stored results for its job. Every
// error is a *answer.Refusal.
func resolve(source Source, q answer.Question) (answer.Question, scope, error) {
	if err := q.Validate(); err != nil {
		return q, scope{}, err
	}
	q = WithOrigin(source, q)
	s, err := source.findScope(q)
	return q, s, err
}

func origins() []proto.Origin {
	return []proto.Origin{proto.OriginMeasured, proto.OriginSimulated, proto.OriginImported}
}

// WithOrigin sets Question.Origin if it is empty, to the first of measured, simulated and imported that has results for
// the workload, or else to measured.
func WithOrigin(source Source, q answer.Question) answer.Question {
	if q.Origin != "" {
		return q
	}
	x := source.data().lockIndex()
	defer x.mu.Unlock()
	hasResults := func(o proto.Origin) bool { return slices.ContainsFunc(x.listLocked(o, q.Workload), (*known).answers) }
	q.Origin = origins()[max(0, slices.IndexFunc(origins(), hasResults))]
	return q
}
