package models

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// Options trade the completeness of an answer for speed. The zero value gives the full answer.
type Options struct {
	// OneBatchSize promises that the cap is used for exactly this batch size. A low cap that works may then be given,
	// even if some much higher ones fail through fragmentation.
	OneBatchSize bool
	// SkipNoRetry skips the slow search for the cap at which a job with many inputs never makes the allocator retry.
	SkipNoRetry bool
	// SkipOtherScripts replays only the recorded way of calling ESMFold. The result may be too low, so it is only good
	// for guiding a search.
	SkipOtherScripts bool
	// Quick tries only a sample of the caps where an exact replay of a memory model would try thousands.
	Quick bool
	// Ceiling, if not 0, is the highest cap that is replayed for a built-in workload.
	Ceiling proto.Bytes
	// Floor, if not 0, is the lowest cap that a Quick replay tries. A boundary that is not above it may be too high.
	Floor proto.Bytes
	// Screen lets a Quick replay skip the less likely scenarios of a size that stays well below the floor.
	Screen bool
	// ForCheck leaves out the allowances for what a model only guesses. The check run is there to settle
	// those guesses, and with the allowances it would find an exact model too high.
	ForCheck bool
	// VerdictOnly is for a caller that reads no recordings, and wants only the warnings of an answer. A stored
	// recording then counts as one that can be replayed, unless that has been tried in vain.
	VerdictOnly bool
	// OfSet is for a size that is asked about as a member of a set.
	OfSet StepsOfSet
	// Work, if set, is increased by what the replays of this size cost, whether or not they were cached.
	Work *int64
}

// Request asks for a replay of one size.
type Request struct {
	facts.Size
	Options
	// Outside is what the job holds outside the allocator there, which a quota for the whole process counts.
	Outside facts.Outside
}

// Prediction is the replay of a memory model.
type Prediction struct {
	proto.Prediction
	// Program is the stored model, or nil for the built-in one. Digest names either.
	Program *facts.Program
	Digest  proto.Digest

	model candidate
}

// CanReplay reports whether a job can be simulated: its settings are modelled and, for a quota of the whole process,
// the memory outside the allocator is known.
func (s *Set) CanReplay(r Request) bool {
	return s.Settings.IsModelled && (!s.known.LimitsProcess() || r.Outside.IsKnown())
}

// ExplainNoReplay returns a remark if a job cannot be simulated because its own settings or the memory outside the
// allocator are not known.
func (s *Set) ExplainNoReplay(r Request) warning.Warning {
	if _, isKnown := s.known.OwnSettings(); !isKnown {
		return wording.UnknownSettings()
	}
	if !s.Settings.IsModelled || s.CanReplay(r) {
		return warning.Warning{}
	}
	return wording.Remark("no recording shows how much memory the process uses outside PyTorch, "+
		"which a %s quota counts", s.known.Kind)
}

// Predict replays the trusted memory models that cover a size in turn, until use takes one. It returns remarks on those
// that could not be used.
func (s *Set) Predict(r Request, use func(Prediction) bool) (remarks warning.List) {
	for _, c := range s.candidates() {
		p, why := s.replayCandidate(c, r)
		remarks = remarks.With(why)
		if p != nil && use(*p) {
			break
		}
	}
	return remarks
}

// replayCandidate returns nil if the model cannot be used, with a remark if the user should know why.
func (s *Set) replayCandidate(c candidate, r Request) (*Prediction, warning.Warning) {
	var none warning.Warning
	isStale := c.program != nil && c.program.Stale != ""
	switch {
	case isStale && c.isForSingles == (r.Batch == 1):
		return nil, wording.Remark("the memory model is stale (%s) and was not used", c.program.Stale)
	case !c.Covers(s.Cell(r.Size)):
		return nil, none
	case !s.CanReplay(r):
		return nil, s.ExplainNoReplay(r)
	case s.isOutdone() && s.Estimate(r.Size).Above != nil:
		return nil, none
	case c.builtIn != nil:
		return s.replayTrustedBuiltIn(c, r), none
	}
	p := &Prediction{Program: c.program, Digest: c.program.Digest, model: c}
	isTrusted, err := s.trusts(c)
	if isTrusted {
		p.Prediction, err = s.replayer().Predict(c.Model, s.modelQuestion(r))
	}
	switch {
	case errors.Is(err, allocator.ErrOutOfDomain):
		return nil, none
	case err != nil:
		return nil, wording.Remark("the memory model could not be read: %v", err)
	case !isTrusted:
		return nil, wording.Remark("the fleet's memory model does not predict its measured boundaries, " +
			"and was not used")
	}
	return p, none
}

func (s *Set) replayTrustedBuiltIn(c candidate, r Request) *Prediction {
	if isTrusted, _ := s.trusts(c); !isTrusted {
		return nil
	}
	predicted, err := s.ReplayBuiltIn(c.builtIn, r, 0)
	if err != nil {
		return nil
	}
	return &Prediction{Prediction: predicted, Digest: c.Digest, model: c}
}

// BoundaryAt returns the boundary that a trusted memory model gives a size, or 0.
func (s *Set) BoundaryAt(size facts.Size) (boundary proto.Bytes) {
	outside := cmp.Or(s.known.At(size).AllHere.Outside(), s.known.Summary.Outside)
	s.Predict(Request{Size: size, Outside: outside}, func(p Prediction) bool {
		if p.Refused == "" {
			boundary = p.Boundary.Boundary
		}
		return boundary > 0
	})
	return boundary
}

// PredictPeaks returns the allocated and the reserved peak of a run without a cap, on a GPU of any size. Both are 0
// unless a trusted memory model covers the size.
func (s *Set) PredictPeaks(size facts.Size) (allocated, reserved proto.Bytes) {
	c := s.findModel(size)
	family := s.FindFamily(size)
	if c == nil || family == nil {
		return 0, 0
	}
	model := memorymodel.Model{Digest: c.Digest, Family: family}
	p, _ := s.replayer().PredictPeaks(model, memorymodel.SizeOf(s.Cell(size)), s.Settings.Settings) // 0 after an error
	return p.PeakAllocated, p.PeakReserved
}

func (s *Set) replayer() memorymodel.Replayer {
	return memorymodel.Replayer{Answers: s.Answers, Stop: s.Stop, WaitTurn: s.WaitTurn}
}

func (s *Set) replayQuestion(r Request) replay.Question {
	return replay.Question{
		Cell:     s.Cell(r.Size),
		Settings: &s.Settings.Settings,
		Overhead: r.Outside.Most,
		Step:     proto.DefaultStep,
		Work:     r.Work,
	}
}

// modelQuestion is replayQuestion for a memory model, with the shortcuts that the options allow.
func (s *Set) modelQuestion(r Request) replay.Question {
	q := s.replayQuestion(r)
	if r.Quick {
		q.Shortcuts = memorymodel.QuickShortcuts(s.Settings.Settings)
		q.Floor = r.Floor
		q.Screen = r.Screen
	}
	return q
}

// ReplayRecording finds what a stored trace needs under the job's settings, trying caps that are step bytes apart.
// recorded are the settings that it was made with.
func (s *Set) ReplayRecording(
	r Request, trace proto.Digest, recorded allocator.Settings, step proto.Bytes,
) (proto.Prediction, error) {
	q := s.replayQuestion(r)
	q.Recorded = recorded
	q.Step = step
	load := func() (*allocator.Program, error) { return s.Recording(trace) }
	return s.replayer().PredictProgram(replay.Source{Digest: trace}, q, load)
}

// ReplayBuiltIn predicts a size from a built-in memory model, skipping the caps below a floor.
func (s *Set) ReplayBuiltIn(m *workloads.Model, r Request, floor proto.Bytes) (proto.Prediction, error) {
	q := s.modelQuestion(r)
	q.EdgesOnly = true
	q.Floor = max(floor, q.Floor)
	q.Ceiling = r.Ceiling
	replayer := s.replayer()
	replayer.Answers = cmp.Or(replayer.Answers, &s.Cache.builtInReplays)
	return replayer.Predict(memorymodel.Model{Digest: m.Digest(), Family: m.Family()}, q)
}

// LoadForLoop returns the trusted memory model with which many inputs of a batch size can be replayed. The error is a
// *answer.Refusal.
func (s *Set) LoadForLoop(batch int) (*allocator.Family, *facts.Program, error) {
	const need = "predicting a job with several inputs needs a memory model, and "
	name := s.known.Group.Workload.Name
	p := s.Program(batch)
	if p == nil {
		cure := "sweep four or more lengths, or record the whole job with fleetctl measure"
		if stored := s.findProgram(batch); stored != nil && stored.Refused != "" && !stored.NeedMore {
			cure = "fleetctl matrix status says why; record the whole job with fleetctl measure"
		}
		return nil, nil, answer.Refusef(answer.NotCovered, need+"%s has none at batch %d: %s", name, batch, cure)
	}
	isTrusted, err := s.trusts(s.openProgram(p, batch))
	if err == nil && !isTrusted {
		return nil, nil, answer.Refusef(answer.NotCovered, need+"that of %s does not predict the measured boundaries: "+
			"record the whole job with fleetctl measure", name)
	}
	var family *allocator.Family
	if err == nil {
		family, err = s.Family(p.Digest)
	}
	if err != nil {
		return nil, nil, answer.Refusef(answer.NotCovered, "the memory model could not be read: %v", err)
	}
	return family, p, nil
}

// CountRecordings says how many a memory model was built from, like "5 recordings". Old models lack the number.
func CountRecordings(p *facts.Program) string {
	if len(p.Inputs) == 0 {
		return "recordings"
	}
	return fmt.Sprintf("%d recordings", len(p.Inputs))
}

// Growth says how a job's memory grows with its input. What is not known is 0.
type Growth struct {
	// Fixed is the allocator's memory that does not grow, such as weights and optimizer state.
	Fixed proto.Bytes
	// MaxPower is the highest power of the length in any tensor.
	MaxPower int
	// Events is how many allocations and frees it takes to replay the largest swept size.
	Events func() int
}

// Growth returns that of the job.
func (s *Set) Growth() Growth { return s.growth() }

func (s *Set) findGrowth() Growth {
	g := Growth{Fixed: s.known.Summary.Weights(), Events: func() int { return 0 }}
	if largest := s.findSwept(facts.Everywhere(), true); largest != nil {
		g = s.growthOfModel(memorymodel.SizeOf(*largest.Cell), g)
	}
	least := s.known.Measured.Summary().LeastBoundary
	if smallest := s.findSwept(facts.Everywhere(), false); smallest != nil {
		least = min(least, s.allocatorNeedAtMost(smallest))
	}
	g.Fixed = min(g.Fixed, least)
	return g
}

// growthOfModel returns what the first trusted memory model says at a size, or else what is known without one.
func (s *Set) growthOfModel(size memorymodel.Size, without Growth) Growth {
	for _, m := range s.Load() {
		growth, err := s.inspectGrowth(m, size)
		if err != nil {
			continue
		}
		unrecorded := size // which has more scenarios to replay
		unrecorded.SeqLen--
		skip := !s.traits().ExactModel // ESMFold is replayed for other scripts too
		events := func() int {
			if s.isOutdone() { // nothing is replayed then
				return 0
			}
			return max(m.Events(size, skip), m.Events(unrecorded, skip))
		}
		return Growth{Fixed: cmp.Or(growth.fixed, without.Fixed), MaxPower: growth.power, Events: events}
	}
	return without
}
