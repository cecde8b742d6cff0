package evidence

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// recommend finds the memory that a job needs at one length and batch size, and adds safety margins and warnings.
func (s scope) recommend(q answer.Question, o Options) (answer.Recommendation, error) {
	return s.answerForEach(q, func(s scope, q answer.Question) (quotaAnswer, error) {
		in := s.newQuery(q, o)
		r, err := in.recommendAsMeasured()
		if err != nil {
			return quotaAnswer{Recommendation: r}, err
		}
		return in.fitToGPUs(r, in.here), nil
	})
}

// recommendAsMeasured is recommend for one driver and torch, on the GPUs as they were when the results were measured.
func (in *query) recommendAsMeasured() (answer.Recommendation, error) {
	f, err := findBoundary(in)
	if err != nil {
		return answer.Recommendation{}, err
	}
	return buildAnswer(in, f, coverOtherTorches(in, f, addMargins(in, f)))
}

// findBoundary is the one way from a size to its boundary and the kind of evidence for it. Quotas, formulas and check
// runs all use it. It tries the methods in order, from real runs down to estimates. The error is a *answer.Refusal.
func findBoundary(in *query) (f finding, err error) {
	f = findFirst(in, findTested, findPrediction, replayRecordings, in.scope.source.replayModel, translateOtherKind,
		estimateFromCells)
	f = limitToUpperBound(in, f)
	f = findFirst(in, func(*query) finding { return f }, useStoredFormula)
	if !f.found() {
		f, err = findFittedBound(in, f.notes)
	}
	if err = cmp.Or(refuseMisfit(in, f), err); err != nil {
		return finding{}, err
	}
	f.Boundary = f.Boundary.RoundUp(f.Step)
	return coverScripts(in, raiseAboveFailures(in, raiseToFurtherRuns(in, f))), nil
}

// findFirst tries methods of finding a job's memory need until one succeeds. It keeps the notes of those that failed.
func findFirst(in *query, ways ...func(*query) finding) (f finding) {
	for i := 0; i < len(ways) && !f.found(); i++ {
		earlier := f.notes
		f = ways[i](in)
		f.notes = slices.Concat(earlier, f.notes)
	}
	return f
}

// query holds a user's question and the stored results for its input size. It is immutable once newQuery returns.
type query struct {
	*Data
	options Options
	scope   scope
	q       answer.Question
	outside outside
	// here lists the measurements at the job's length and batch size, with any allocator settings and kind of limit.
	here []*registry.Record
	// twin is the built-in memory model used to compute safety margins for other GPUs and calling code, or nil.
	twin *workloads.Model
	// wantsBounds makes the methods read only the cells whose boundary is an upper bound, which they otherwise skip.
	wantsBounds bool
}

func (s scope) newQuery(q answer.Question, o Options) *query {
	in := &query{Data: s.source.data(), options: o, scope: s, q: q}
	in.here = slices.Collect(s.cells.in(atSize(q.SeqLen, q.Batch)))
	in.dropOtherTorches()
	in.twin = in.findTwin()
	in.outside = in.findOutside(in.here)
	return in
}

// at returns the same question for another size.
func (in *query) at(seqLen, batch int, o Options) *query {
	q := in.q
	q.SeqLen, q.Batch = seqLen, batch
	return in.scope.newQuery(q, o)
}

// finding is a job's memory need before safety margins, with the evidence for it. If a method cannot determine the
// need, it returns a finding with an empty Basis, whose notes may say why.
type finding struct {
	answer.Amounts
	answer.Grounds
	stream *answer.Stream
	notes  []string
	// peak is PyTorch's peak reserved memory in a run without a limit, and peakBasis says how it was found.
	peak      proto.Bytes
	peakBasis string
	// allowances holds the kind of evidence, and the margins whose amounts the method has worked out.
	allowances sizing.Evidence
}

func newFinding(basis answer.Basis, b proto.Boundary) finding {
	return finding{Amounts: answer.AmountsOf(b), Grounds: answer.Grounds{Basis: basis}}
}

func (f finding) found() bool { return f.Basis != "" }

func (f finding) withNote(format string, args ...any) finding {
	f.notes = append(slices.Clip(f.notes), fmt.Sprintf(format, args...))
	return f
}

func (in *query) sameSettings(r *registry.Record) bool {
	return maps.Equal(r.Cell.Env, in.scope.subject.Env)
}

// finest returns the most precise measurement of the job for the given kind of memory limit, among those that pass the
// filter. That is the measurement with the most closely spaced limits and, in a tie, the highest memory need.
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

// isTested reports whether a record's memory need was found by real runs under memory limits, not only predicted.
func isTested(r *registry.Record) bool {
	return boundaryOf(r) > 0 && slices.Contains([]proto.CellState{proto.CellCertified, proto.CellBisected, proto.CellAdaptive}, r.Settled.State)
}

// findTested returns the memory need that real runs found for exactly the job's input size and settings.
func findTested(in *query) finding {
	r := in.findCell(in.q.Kind, isTested)
	if r == nil {
		return finding{}
	}
	tested := verifiedOn(r, in.q.Torch)
	if !answer.IsVersion(tested, in.q.Torch) {
		return predictForOtherTorch(in, r, tested)
	}
	f := citeRecord(in, r, answer.BasisBoundary, r.Settled.Boundary)
	f.Torch = tested
	switch r.Settled.State {
	case proto.CellBisected:
		f = f.withNote("bisected: only a few quotas were tried, so some larger ones may still run out of memory (bands_known is false)")
		if run := r.Recording(); run != nil && run.Meters.PeakReserved != nil && in.q.Kind == proto.QuotaAllocator {
			f = f.withNote("a cap of %s or more is safe: that is its reserved peak without a quota", *run.Meters.PeakReserved)
		}
	case proto.CellAdaptive:
		f = f.withNote("adaptive: this workload falls back to using less memory when an allocation fails, so it may be slower near the quota")
		f.allowances = f.allowances.Add(sizing.Workspaces, findUsualWorkspaces(r), "room for the usual workspaces of convolutions, since only a virtual GPU did with less")
	}
	return f
}

// findUsualWorkspaces returns what a virtual GPU saved by falling back to smaller workspaces, which a real one may not have.
func findUsualWorkspaces(r *registry.Record) proto.Bytes {
	p := r.Prediction
	savedWorkspaces := p != nil && p.Lesson != nil && p.Lesson.Kind == proto.LessonWorkspace
	if !savedWorkspaces || proto.GPUKindOf(r.Cell.Driver) != proto.GPUVirtual {
		return 0
	}
	usual := r.Prediction.Lesson.Said.Boundary
	for _, run := range r.Runs { // the first test runs were made at the first prediction, which a second lesson does not name
		usual = max(usual, run.Quota)
	}
	return usual - boundaryOf(r)
}

// findPrediction returns the stored prediction of the memory need for exactly the job's input size and settings.
func findPrediction(in *query) finding {
	r := in.findCell(in.q.Kind, func(r *registry.Record) bool { return predicted(r).Boundary.Boundary > 0 })
	if r == nil {
		return finding{}
	}
	p := predicted(r)
	f := citeRecord(in, r, answer.BasisPrediction, p.Boundary)
	e := &f.Evidence[0]
	e.What, e.Trace, e.Program, e.Bytes = "prediction", p.Trace, p.Program, p.Boundary.Boundary
	e.Detail = "predicted from a " + string(r.PredictedFrom()) + "; not verified by real runs yet"
	f.allowances.Kind = kindOfReplay(p.Program != "", p.LayoutSensitive)
	f.peak, f.peakBasis = p.PeakReserved, "predicted reserved peak"
	return f
}

// predicted returns a record's predicted memory need. It is zero if there is none, or if real runs have replaced it.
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

// citeRecord returns the given memory need as a result, and cites a stored measurement as its evidence.
func citeRecord(in *query, r *registry.Record, basis answer.Basis, b proto.Boundary) finding {
	f := newFinding(basis, b)
	f.CellID, f.CellState, f.Torch = r.Key.Cell, r.State(), r.Group().Torch
	f.Step, f.Evidence = cmp.Or(r.Cell.Step, f.Step), []answer.Evidence{in.evidenceOf(r)}
	return f
}

func (in *query) evidenceOf(r *registry.Record) answer.Evidence {
	e := answer.Evidence{What: "cell", Cell: r.Cell.String(), ID: r.Key.Cell, State: r.State()}
	if r.Settled != nil {
		b := r.Settled.Boundary.Boundary
		e.Bytes, e.Index, e.Detail = b, r.Settled.Index, r.Settled.Reason
		for _, run := range r.Runs {
			switch verdict := run.Outcome.Verdict(); {
			case run.Kind != proto.TaskProbe:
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

// age returns the seconds since a point in time. It is 0 if that time is unknown or lies in the future.
func (in *query) age(at time.Time) float64 {
	if at.IsZero() || in.Now.IsZero() {
		return 0
	}
	return max(0, in.Now.Sub(at).Seconds())
}
