package evidence

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/checkruns"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// learned is what a job's runs say about all of its sizes. Each part is worked out when it is first needed.
type learned struct {
	models func() []candidate
	growth func() Growth
	// checks are the finished check runs with the job's settings, oldest sweep first.
	checks  func() []*registry.Record
	holes   func() []hole
	verdict func() modelVerdict
	// outdone reports whether estimates from the swept cells have served the check runs better than the model.
	outdone func() bool
	// modelShare and estimateShare raise predictions and estimates, because check runs needed more.
	modelShare, estimateShare func() float64
}

func (l *learned) start(s scope, q answer.Question) {
	in := sync.OnceValue(func() *query { return s.newQuery(q, Options{}) })
	l.models = sync.OnceValue(func() []candidate { return listModels(in()) })
	l.growth = sync.OnceValue(func() Growth { return findGrowth(in()) })
	l.checks = sync.OnceValue(func() []*registry.Record { return listChecks(in()) })
	l.holes = sync.OnceValue(func() []hole { return listHoles(in()) })
	l.verdict = sync.OnceValue(func() modelVerdict { return judgeModel(l.checks()) })
	l.outdone = sync.OnceValue(func() bool { return isModelOutdone(in()) })
	l.modelShare = sync.OnceValue(func() float64 { return findModelShare(in()) })
	l.estimateShare = sync.OnceValue(func() float64 { return findEstimateShare(in()) })
}

func listChecks(in *query) (checks []*registry.Record) {
	for r := range in.scope.unusual.in(everywhere()) {
		if r.Check != nil && in.sameSettings(r) && in.isOfTorch(r) {
			checks = append(checks, r)
		}
	}
	submitted := func(r *registry.Record) uint64 { return cmp.Or(in.View.Sweeps[r.Check.Sweep], &registry.Sweep{}).Index }
	slices.SortStableFunc(checks, func(a, b *registry.Record) int {
		return cmp.Or(cmp.Compare(submitted(a), submitted(b)), a.Check.Round-b.Check.Round)
	})
	return checks
}

// countChecks counts a job's check runs, and those within a domain. The verdict is that of the last round, wherever it ran.
func countChecks(checks []*registry.Record, d proto.Domain) *proto.Checked {
	checked, last := &proto.Checked{Verdict: proto.CheckUntested}, proto.Check{}
	for _, r := range checks {
		if !r.Tested() {
			continue
		}
		if r.Check.Sweep != last.Sweep || r.Check.Round != last.Round {
			checked.Verdict, last = proto.CheckPassed, *r.Check
		}
		inside := 0
		if d.Contains(r.Cell.SeqLen, r.Cell.Batch) {
			inside = 1
		}
		checked.Runs, checked.RunsInDomain = checked.Runs+1, checked.RunsInDomain+inside
		if r.Missed() {
			checked.Verdict, checked.Misses, checked.MissesInDomain = proto.CheckMissed, checked.Misses+1, checked.MissesInDomain+inside
		}
	}
	return checked
}

// listRounds sorts check runs by the sweep that paid for them.
func (in *query) listRounds(checks []*registry.Record) map[proto.MatrixID][]checkruns.Run {
	bySweep := map[proto.MatrixID][]checkruns.Run{}
	for _, r := range checks {
		run := checkruns.Run{Size: checkruns.Size{SeqLen: r.Cell.SeqLen, Batch: r.Cell.Batch}, Round: r.Check.Round, Rejected: !r.Tested(), Misfit: r.FilledCard() != nil}
		if !run.Misfit {
			run.Used = float64(r.LeastNeed()) / float64(r.Check.Cap)
		}
		if r.Missed() && !run.Misfit {
			run.Shortfall = run.Used - 1
			run.Unexplained = sizeAsPredicted(in.predictAt(r.Cell)) < in.needOf(r)
		}
		bySweep[r.Check.Sweep] = append(bySweep[r.Check.Sweep], run)
	}
	return bySweep
}

// predictAt returns the boundary that a trusted memory model gives at a cell's size, or 0.
func (in *query) predictAt(c proto.Cell) proto.Bytes {
	return in.scope.source.replayModel(in.at(c.SeqLen, c.Batch, Options{})).Boundary
}

func sizeAsPredicted(boundary proto.Bytes) proto.Bytes {
	return sizing.Size(sizing.Evidence{Boundary: boundary, Kind: sizing.Predicted}, cards.Card{}).Quota
}

// findModelShare returns the share by which a memory model's predictions are raised, because check runs kept missing.
func findModelShare(in *query) (share float64) {
	rounds := in.listRounds(in.scope.learned.checks())
	for _, id := range slices.Sorted(maps.Keys(rounds)) { // in a fixed order, so that the sum is always the same
		sweep := in.View.Sweeps[id]
		share += checkruns.MissShare(rounds[id], sweep != nil && !sweep.Cancelled && len(rounds[id]) < sweep.Search.Checks)
	}
	return share
}
