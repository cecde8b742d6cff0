package quota

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/replay"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Library reads what replay needs. An error is a reason to go to the next
// evidence, and is told in the answer's notes.
type Library struct {
	// Family is a stored allocation program, Recording a stored trace,
	// compiled. Without one, nothing is replayed from its kind.
	Family    func(digest proto.Digest) (*allocator.Family, error)
	Recording func(digest proto.Digest) (*allocator.Program, error)
	// Answers, if set, keeps what replays have said. Neither of the above is called
	// for what it knows.
	Answers *replay.Answers
}

// Adviser answers questions from one view. The zero Library answers without
// replay. It is safe for concurrent use if its Library is.
type Adviser struct {
	View    registry.View
	Library Library
	// Index is kept from one question to the next; without one, each reads the whole view.
	Index *Index
	// At is where the view stands, for every answer.
	At Stamp
	// Now is the time that ages are counted to.
	Now time.Time
	// Carried is whether the view is what the program brings along, and no
	// fleet's: then a card or driver that nobody ran on is answered by the one
	// that is known, marked.
	Carried bool
	// Stop, when set, is asked between replays; true ends the work, and what is
	// answered then is of no use.
	Stop func() bool
	// Agents, when set, lists the online agents; see AllDrivers.
	Agents func() []proto.AgentInfo
	// BuiltIn, when set, returns the adviser of the built-in data, whose remedies a fleet borrows.
	BuiltIn func() (Adviser, error)

	// forAlternative is set while alternatives are answered, which need only the amounts.
	forAlternative bool
	// rough leaves out the replays of other scripts. Such an answer may be too low, and only guides a search.
	rough bool
	// ceiling, if not 0, is the highest quota at which a built-in model is replayed.
	ceiling proto.Bytes
}

// Recommend answers with the best evidence that there is. Every error is a
// *Refusal.
func (a Adviser) Recommend(q Question) (Recommendation, error) {
	q, s, err := a.resolve(q)
	if err != nil {
		return Recommendation{}, err
	}
	return a.at(s, q)
}

// newQuery collects what a scope knows of the question's length and batch.
func (a Adviser) newQuery(s scope, q Question) *query {
	in := &query{Adviser: a, scope: s, q: q}
	in.here = slices.Collect(s.cells.in(selection{Domain: proto.Domain{SeqLen: only(q.SeqLen), Batch: only(q.Batch)}}))
	in.dropOtherTorches()
	in.outside = s.outside(in.here)
	in.outside.most += in.findExtraContext()
	return in
}

// at answers for one length and batch of a scope: it finds the best evidence, sizes it, and adds notes.
func (a Adviser) at(s scope, q Question) (Recommendation, error) {
	if s.drivers != nil {
		return driverAdviser{a}.answerForDrivers(s, q, a.at)
	}
	in := a.newQuery(s, q)
	f, err := findEvidence(in)
	if err != nil {
		return Recommendation{}, err
	}
	f.Survive = f.Survive.RoundUp(f.Step)
	f = coverVariants(in, f)
	return buildAnswer(in, f, coverOtherTorches(in, f, sizeFinding(in, f)))
}

// findEvidence returns the best evidence that there is. The error is a *Refusal.
func findEvidence(in *query) (finding, error) {
	exact := findFirst(in, findProbed, findPrediction, replayRecorded, replayBuiltIn, replayProgram, translateOtherKind)
	if exact.found() {
		return exact, nil
	}
	neighbour := in.neighbour()
	bound, err := findFittedBound(in, exact.notes)
	var f finding
	switch {
	case err == nil && (neighbour == nil || !bound.Extrapolated && bound.Survive < boundaryOf(neighbour)):
		f = useFittedBound(in, bound)
	case neighbour != nil:
		f = useNeighbour(in, neighbour)
	case in.scope.model != nil:
		return f, refuseBuiltIn(in)
	default:
		return f, err
	}
	f.UpperBound, f.notes = true, slices.Concat(exact.notes, f.notes)
	return f, nil
}

// findFirst returns what the first of these steps finds, with the notes of those before it.
func findFirst(in *query, steps ...func(*query) finding) (f finding) {
	for i := 0; i < len(steps) && !f.found(); i++ {
		earlier := f.notes
		f = steps[i](in)
		f.notes = slices.Concat(earlier, f.notes)
	}
	return f
}

// query is a resolved question with all that is known about its length and batch. It does not change once it is made.
type query struct {
	Adviser
	scope   scope
	q       Question
	outside outside
	// here are the records of exactly this length and batch.
	here []*registry.Record
}

// finding is a boundary with the evidence for it. A step that finds nothing returns
// one without a Basis, whose notes may say why. Its methods return changed copies.
type finding struct {
	Amounts
	Grounds
	stream *Stream
	notes  []string
	// peak is the reserved peak without a quota, and where it is from.
	peak      proto.Bytes
	peakBasis string
	// allowances are the margins that the evidence calls for.
	allowances sizing.Evidence
}

// newFinding returns a boundary on the default grid.
func newFinding(basis Basis, b proto.Boundary) finding {
	f := finding{Grounds: Grounds{Basis: basis}}
	f.Survive, f.BandsKnown, f.Step = b.Boundary, b.BandsKnown, proto.DefaultStep
	f.FailBands = append([]proto.Band{}, b.FailBands...)
	if b.NoRetry > 0 {
		f.NoRetry = &b.NoRetry
	}
	return f
}

func (f finding) found() bool { return f.Basis != "" }

func (f finding) withNote(format string, args ...any) finding {
	f.notes = append(slices.Clip(f.notes), fmt.Sprintf(format, args...))
	return f
}

// sameSettings is whether a record has exactly the question's environment.
func (in *query) sameSettings(r *registry.Record) bool {
	return maps.Equal(r.Cell.Env, in.scope.subject.Env)
}

func (in *query) samePoint(r *registry.Record) bool {
	return r.Cell.SeqLen == in.q.SeqLen && r.Cell.Batch == in.q.Batch
}

// finest is the record of exactly this length, batch and environment under a
// kind of quota that keep wants: on the finest grid if there are several, and of
// several versions of torch the one that needs most.
func (in *query) finest(kind proto.QuotaKind, keep func(*registry.Record) bool) *registry.Record {
	var best *registry.Record
	for _, r := range in.here {
		if !in.sameSettings(r) || r.Cell.QuotaKind != kind || !keep(r) {
			continue
		}
		if best == nil || r.Cell.Step < best.Cell.Step || r.Cell.Step == best.Cell.Step && boundaryOf(r) > boundaryOf(best) {
			best = r
		}
	}
	return best
}

// probed is whether real probes found the record's boundary.
func probed(r *registry.Record) bool {
	if r.Settled == nil || r.Settled.Boundary.Boundary <= 0 {
		return false
	}
	switch r.Settled.State {
	case proto.CellCertified, proto.CellBisected, proto.CellAdaptive:
		return true
	}
	return false
}

// findProbed returns the boundary that real runs of this very cell found.
func findProbed(in *query) finding {
	r := in.finest(in.q.Kind, probed)
	if r == nil {
		return finding{}
	}
	tested := verifiedOn(r, in.q.Torch)
	if !isTorch(tested, in.q.Torch) {
		return predictForOtherTorch(in, r, tested)
	}
	f := citeRecord(in, r, BasisBoundary, r.Settled.Boundary)
	f.Torch = tested
	switch r.Settled.State {
	case proto.CellBisected:
		f = f.withNote("bisected: only a few quotas were tried, so some larger ones may still run out of memory (bands_known is false)")
		if run := r.Recording(); run != nil && run.Meters.PeakReserved != nil && in.q.Kind == proto.QuotaAllocator {
			f = f.withNote("a cap of %s or more is safe: that is its reserved peak without a quota", *run.Meters.PeakReserved)
		}
	case proto.CellAdaptive:
		f = f.withNote("adaptive: this workload falls back to using less memory when an allocation fails, so it may be slower near the quota")
	}
	return f
}

// findPrediction returns the stored prediction of this very cell.
func findPrediction(in *query) finding {
	r := in.finest(in.q.Kind, func(r *registry.Record) bool { return predicted(r).Boundary.Boundary > 0 })
	if r == nil {
		return finding{}
	}
	p := predicted(r)
	f := citeRecord(in, r, BasisPrediction, p.Boundary)
	e := &f.Evidence[0]
	e.What, e.Trace, e.Program, e.Bytes = "prediction", p.Trace, p.Program, p.Boundary.Boundary
	e.Detail = "predicted from a " + string(r.PredictedFrom()) + "; not verified by real runs yet"
	f.allowances = allowForAddresses(p.Program != "", p.LayoutSensitive)
	f.peak, f.peakBasis = p.PeakReserved, "predicted reserved peak"
	return f
}

// predicted is what replay has said of a record; a boundary of 0 for nothing. A
// cell that was settled otherwise since is no prediction any more.
func predicted(r *registry.Record) proto.Prediction {
	switch {
	case r.Settled != nil && r.Settled.State != proto.CellPredicted:
	case r.Prediction != nil && r.Prediction.Refused == "":
		return *r.Prediction
	case r.Settled != nil:
		return proto.Prediction{Boundary: r.Settled.Boundary}
	}
	return proto.Prediction{}
}

// citeRecord returns a boundary that rests on a record.
func citeRecord(in *query, r *registry.Record, basis Basis, b proto.Boundary) finding {
	f := newFinding(basis, b)
	f.CellID, f.CellState, f.Torch = r.Key.Cell, r.State(), r.Group().Torch
	f.Step, f.Evidence = cmp.Or(r.Cell.Step, f.Step), []Evidence{in.evidenceOf(r)}
	return f
}

func (in *query) evidenceOf(r *registry.Record) Evidence {
	e := Evidence{What: "cell", Cell: r.Cell.String(), ID: r.Key.Cell, State: r.State()}
	if r.Settled != nil {
		b := r.Settled.Boundary.Boundary
		e.Bytes, e.Index, e.Detail = b, r.Settled.Index, r.Settled.Reason
		for _, run := range r.Runs {
			if run.Kind != proto.TaskProbe {
				continue
			}
			switch verdict := run.Outcome.Verdict(); {
			case run.Quota == b && verdict == proto.VerdictPass:
				e.Passes++
			case run.Quota == b-r.Cell.Step && verdict == proto.VerdictFail:
				e.Fails++
			}
		}
	} else if r.Prediction != nil {
		e.Bytes, e.Index = r.Prediction.Boundary.Boundary, r.LastIndex
	}
	if run := r.Recording(); run != nil && run.Trace != nil {
		e.Trace = run.Trace.Digest
	}
	if n := len(r.Runs); n > 0 {
		e.AgeSeconds = in.age(r.Runs[n-1].AppliedTime)
	}
	return e
}

// age is how long ago something was; 0 where a clock went back or is not known.
func (in *query) age(at time.Time) float64 {
	if at.IsZero() || in.Now.IsZero() {
		return 0
	}
	return max(0, in.Now.Sub(at).Seconds())
}
