package quota

import (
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

// draft begins the answer for one length and batch of a scope.
func (a Adviser) draft(s scope, q Question) *draft {
	d := &draft{query: query{Adviser: a, scope: s, q: q}}
	d.here = slices.Collect(s.cells.in(selection{Domain: proto.Domain{SeqLen: only(q.SeqLen), Batch: only(q.Batch)}}))
	d.dropOtherTorches()
	d.outside = s.outside(d.here)
	d.QuotaKind, d.Origin, d.SeqLen, d.Batch, d.Subject = q.Kind, q.Origin, q.SeqLen, q.Batch, s.subject
	d.Step, d.FailBands, d.Notes, d.Article = proto.DefaultStep, []proto.Band{}, []string{}, []Rule{}
	return d
}

// at answers for one length and batch of a scope: it finds the best evidence, sizes it, and adds notes.
func (a Adviser) at(s scope, q Question) (Recommendation, error) {
	if s.drivers != nil {
		return driverAdviser{a}.answerForDrivers(s, q, a.at)
	}
	d := a.draft(s, q)
	if err := findEvidence(d); err != nil {
		return Recommendation{}, err
	}
	d.Survive, d.Timing = d.Survive.RoundUp(d.Step), d.findTiming()
	return finishAnswer(d, sizeDraft(d))
}

// findEvidence fills a draft from the best evidence that there is. The error is a *Refusal.
func findEvidence(d *draft) error {
	for _, rung := range []func() bool{d.fromProbes, d.fromPrediction, d.fromRecording, d.fromBuiltIn, d.fromProgram, d.fromOtherKind} {
		if rung() {
			return nil
		}
	}
	d.UpperBound = true
	neighbour := d.neighbour()
	bound, err := findFittedBound(d)
	switch {
	case err == nil && !bound.Extrapolated && (neighbour == nil || bound.Survive < neighbour.Settled.Boundary.Boundary):
		d.fromFittedBound(bound)
	case neighbour != nil:
		d.fromNeighbour(neighbour)
	case err == nil:
		d.fromFittedBound(bound)
	case d.scope.model != nil:
		return refuseBuiltIn(d)
	default:
		return err
	}
	return nil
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

// draft holds the evidence that was found for a query. sizeDraft and finishAnswer make an answer of it.
type draft struct {
	query
	Recommendation
	// peak is the reserved peak without a quota, and where it is from.
	peak      proto.Bytes
	peakBasis string
	// allowances are the margins that the evidence calls for.
	allowances sizing.Evidence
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

// fromProbes is the first rung.
func (d *draft) fromProbes() bool {
	r := d.finest(d.q.Kind, probed)
	if r == nil {
		return false
	}
	tested := verifiedOn(r, d.q.Torch)
	if !isTorch(tested, d.q.Torch) {
		d.fromOtherTorch(r, tested)
		return true
	}
	d.setBoundary(r.Settled.Boundary)
	d.citeRecord(r, BasisBoundary)
	d.Torch = tested
	switch r.Settled.State {
	case proto.CellBisected:
		d.note("bisected: only a few quotas were tried, so some larger ones may still run out of memory (bands_known is false)")
		if run := r.Recording(); run != nil && run.Meters.PeakReserved != nil && d.q.Kind == proto.QuotaAllocator {
			d.note("a cap of %s or more is safe: that is its reserved peak without a quota", *run.Meters.PeakReserved)
		}
	case proto.CellAdaptive:
		d.note("adaptive: this workload falls back to using less memory when an allocation fails, so it may be slower near the quota")
	}
	return true
}

// fromPrediction is what replay has said of this very cell.
func (d *draft) fromPrediction() bool {
	r := d.finest(d.q.Kind, func(r *registry.Record) bool { return predicted(r).Boundary.Boundary > 0 })
	if r == nil {
		return false
	}
	p := predicted(r)
	d.setBoundary(p.Boundary)
	d.citeRecord(r, BasisPrediction)
	e := &d.Evidence[len(d.Evidence)-1]
	e.What, e.Trace, e.Program, e.Bytes = "prediction", p.Trace, p.Program, p.Boundary.Boundary
	e.Detail = "predicted from a " + string(r.PredictedFrom()) + "; not verified by real runs yet"
	d.allowForAddresses(p.Program != "", p.LayoutSensitive)
	d.peak, d.peakBasis = p.PeakReserved, "predicted reserved peak"
	return true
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

// setBoundary takes over what is known of the quotas.
func (d *draft) setBoundary(b proto.Boundary) {
	d.Survive, d.BandsKnown = b.Boundary, b.BandsKnown
	if b.FailBands != nil {
		d.FailBands = b.FailBands
	}
	if b.NoRetry > 0 {
		noRetry := b.NoRetry
		d.NoRetry = &noRetry
	}
}

// citeRecord names the record that an answer is of.
func (d *draft) citeRecord(r *registry.Record, basis Basis) {
	d.Basis, d.CellID, d.CellState = basis, r.Key.Cell, r.State()
	if r.Cell.Step > 0 {
		d.Step = r.Cell.Step
	}
	d.Torch = r.Group().Torch
	d.Evidence = append(d.Evidence, d.evidenceOf(r))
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

func (d *draft) note(format string, args ...any) {
	d.Notes = append(d.Notes, fmt.Sprintf(format, args...))
}
