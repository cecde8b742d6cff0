package evidence

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/checkruns"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Group answers for every size of one group of cells, as Recommend does. Its formulas and check runs are made from
// these answers. It is safe for concurrent use if the fleet's Library is.
type Group struct{ in *query }

// OpenGroup returns a group of the fleet. It returns false if the fleet has no results for it.
func (f *Fleet) OpenGroup(key registry.GroupKey, g proto.Group) (Group, bool) {
	q := answer.Question{Origin: key.Origin, Kind: key.QuotaKind, Torch: g.Torch, SeqLen: 1, Batch: 1,
		Subject: answer.Subject{Workload: g.Workload.Name, ChunkSize: g.ChunkSize, Env: g.Env}}
	x := f.lockIndex()
	workload, variant := keysOf(key.Origin, g)
	k, s := x.subjects[workload][variant], scope{}
	if k != nil {
		s = k.scope(q)
	}
	x.mu.Unlock()
	s.onMeasuredGPU = true
	s, _ = s.forJob(f, q) // settings that cannot be replayed still get estimates
	return Group{s.newQuery(q, Options{})}, s.cells != nil
}

// RecommendForCheck returns the answer that a check run tests: the fleet's own for this size, without the increases
// since it was measured and without the allowances of Options.ForCheck. The error is a *answer.Refusal.
func (g Group) RecommendForCheck(seqLen, batch int) (answer.Recommendation, error) {
	return g.in.at(seqLen, batch, Options{ForCheck: true}).recommendAsMeasured()
}

// Evidence returns a size's boundary with all that decides its margins, and whether a memory model was replayed for it.
// The boundary is 0 unless it comes from the group's cells or memory models. Options explains floor and screen.
func (g Group) Evidence(seqLen, batch int, floor proto.Bytes, screen bool) (e sizing.Evidence, replayed bool) {
	in := g.in.at(seqLen, batch, Options{Quick: true, Floor: floor, Screen: screen})
	f, err := findBoundary(in)
	if err != nil || f.Basis == answer.BasisCoefficients {
		return e, false
	}
	e = describeEvidence(in, f)
	for _, r := range in.here { // a quota may lie below a fail band, but a formula may come to lie in it
		if isSuperseded(r, in.here) || r.IsCoarse() {
			continue
		}
		if in.sameSettings(r) && in.isOfTorch(r) && r.Prediction != nil && r.Cell.QuotaKind == in.q.Kind {
			e = e.Cover(sizing.FailBand, r.Prediction.Boundary.Boundary, "a replay found larger caps that fail")
		}
	}
	return e, f.Basis == answer.BasisProgram || f.Basis != answer.BasisNeighbour && g.in.findModel(in.scope.cell(in.q)) != nil
}

// Growth says how the job's memory grows with its input.
func (g Group) Growth() Growth {
	growth := g.in.scope.learned.growth()
	if g.in.scope.learned.outdone() { // nothing is replayed then
		growth.Events = func() int { return 0 }
	}
	return growth
}

// CardMemory returns the usable memory of the group's GPU, or 0 if it is not known.
func (g Group) CardMemory() proto.Bytes { return g.in.scope.cardTotal() }

// Holes returns the sizes that do not fit the card, or cannot be relied on to.
func (g Group) Holes() []proto.Domain {
	return lists.Map(g.in.scope.learned.holes(), hole.sizes)
}

// checks returns the group's own check runs. Those under another kind of quota inform its answers, but did not test them.
func (g Group) checks() []*registry.Record {
	return slices.DeleteFunc(slices.Clone(g.in.scope.learned.checks()), func(r *registry.Record) bool { return r.Cell.QuotaKind != g.in.q.Kind })
}

// Checked counts the group's check runs and those within a domain, and says how the last round ended.
func (g Group) Checked(d proto.Domain) *proto.Checked { return countChecks(g.checks(), d) }

// CheckRuns returns the finished check runs that a sweep has paid for.
func (g Group) CheckRuns(sweep proto.MatrixID) []checkruns.Run {
	return g.in.listRounds(g.checks())[sweep]
}

// Gaps returns the sizes that a recording would say most about: first those whose epochs end as in no recording, and
// then those between recordings whose allocations differ, the most uncertain first.
func (g Group) Gaps() (sizes []checkruns.Size) {
	for _, m := range g.in.loadModels() {
		for _, at := range m.Family.SizesWithUnseenEndings() {
			sizes = append(sizes, checkruns.Size{SeqLen: at[0], Batch: at[1]})
		}
		for _, gap := range m.Gaps() {
			if s := gap.Middle(); s.Chunk == g.in.q.ChunkSize {
				sizes = append(sizes, checkruns.Size{SeqLen: s.SeqLen, Batch: s.Batch})
			}
		}
	}
	return sizes
}
