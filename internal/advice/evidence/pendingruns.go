package evidence

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobchange"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// A run counts from the moment that it is stored. It is pending while the results that answer for its job do not
// include it: it belongs to a spot check, to a cell that is being measured, or to a version that has no formula yet.

// coverPendingRuns raises a quota to the pending runs of its size or, if that has no cell, of the lengths beside it.
func (in *query) coverPendingRuns(r answer.Recommendation, here []*registry.Record) answer.Recommendation {
	why := "a newer run of this size took this much more"
	excess := in.findExcess(here, in.findPendingExcess)
	if r.Stream == nil && !slices.ContainsFunc(here, isCell) {
		shorter := in.findSwept(proto.Range{1, in.q.SeqLen}, only(in.q.Batch), true)
		longer := in.findSwept(from(in.q.SeqLen), only(in.q.Batch), false)
		beside := lists.Keep([]*registry.Record{shorter, longer}, func(r *registry.Record) bool { return r != nil })
		if more := in.findExcess(beside, in.findPendingExcess); more > excess {
			excess = more
			why = "a newer run of the next swept length took this much more"
		}
		if peak := in.findPeakWithoutCell([]int{in.q.SeqLen}); peak > r.Quota+excess {
			excess = peak - r.Boundary
			why = "a spot check's run of this size took this much more"
		}
	}
	if excess == 0 {
		return r
	}
	return addChange(r, excess.RoundUp(r.Step), 0, why)
}

// isCell reports whether a record is more than a check run, which no spot check repeats.
func isCell(r *registry.Record) bool { return !r.IsCheck() }

// findPeakWithoutCell returns the most that spot checks have recorded at those of some sorted lengths that have no
// cell. A new version gets its reported sizes later than the cells of its matrix.
func (in *query) findPeakWithoutCell(lengths []int) (most proto.Bytes) {
	own := in.scope.cell(in.q)
	for _, r := range jobchange.ListInheritedCells(in.View, own.Workload) {
		c := r.Cell
		_, isAsked := slices.BinarySearch(lengths, c.SeqLen)
		hasSize := isAsked && c.Batch == own.Batch && c.ChunkSize == own.ChunkSize
		isOnPool := r.Key.Origin == in.q.Origin && c.GPU == own.GPU && c.Driver == own.Driver
		hasSettings := in.sameSettings(r) && in.isOfTorch(r)
		if !hasSize || !isOnPool || !hasSettings {
			continue
		}
		if !slices.ContainsFunc(slices.Collect(in.scope.cells.in(atSize(c.SeqLen, c.Batch))), isCell) {
			most = max(most, in.underQuotaKind(findRecordedPeak(r)))
		}
	}
	return most
}

// findPendingExcess returns by how much the pending runs of a cell exceed its own.
func (in *query) findPendingExcess(r *registry.Record) proto.Bytes {
	inRerun := jobchange.FindExcess(findRerun(in.View, r), r)
	return max(inRerun, jobchange.FindSpotCheckExcess(in.View, r))
}

// coverRunsOfInputs raises the quota of a job with many inputs if one of them alone has needed more. That quota comes
// from a memory model, which knows one recording of a size at most, and may stand in for a newer version's.
func (in *query) coverRunsOfInputs(r answer.Recommendation, lengths []int) answer.Recommendation {
	versions := []versionCells{{cells: in.scope.cells}}
	if f, isFleet := in.scope.source.(*Fleet); isFleet {
		own := registry.Record{Cell: in.scope.cell(in.q)}
		versions = append(versions, f.listOtherVersions(in.q.Origin, own.Group())...)
	}
	most := in.findPeakWithoutCell(lengths)
	for i, version := range versions {
		for record := range version.cells.in(everywhere()) {
			_, isInput := slices.BinarySearch(lengths, record.Cell.SeqLen)
			isLikeJob := record.Cell.Batch == in.q.Batch && in.sameSettings(record) && in.isOfTorch(record)
			isInUse := isInput && (i == 0 || in.View.HasVersionOf(record))
			if isInUse && isLikeJob {
				need := cmp.Or(in.needOf(record), in.underQuotaKind(findRecordedPeak(record)))
				most = max(most, need+in.findPendingExcess(record))
			}
		}
	}
	if most <= r.Quota {
		return r
	}
	return addChange(r, (most - r.Boundary).RoundUp(r.Step), 0, "a run of one of these inputs took this much more")
}

// findRecordedPeak returns a cap under which all recordings of a cell pass, or 0 if it has none.
func findRecordedPeak(r *registry.Record) proto.Bytes {
	run := r.Recording()
	if run == nil || run.Meters.PeakReserved == nil {
		return 0
	}
	return *run.Meters.PeakReserved + r.Excess()
}

// findRerun returns the measurement that is about to replace a cell's, or nil.
func findRerun(v registry.View, r *registry.Record) *registry.Record {
	if r.Replaced == 0 && !r.RecordsItself { // a reported size records itself, and is replaced without that mark
		return nil
	}
	newest := v.Records.Get(r.Key)
	if newest == nil || newest.InForce() == newest {
		return nil
	}
	return newest
}

// listPending returns the records with pending runs that a group's formulas must cover. like is one of the formulas.
func (f *Fleet) listPending(g Group, like proto.Coefficients) []*registry.Record {
	records := jobchange.ListCheckedCells(f.View, like.Group.Workload)
	for r := range g.in.scope.cells.in(everywhere()) {
		if rerun := findRerun(f.View, r); rerun != nil {
			records = append(records, rerun)
		} else if r.Settled == nil && r.Prediction == nil {
			records = append(records, r)
		}
	}
	for _, version := range f.listOtherVersions(like.Origin, like.Group) {
		if !f.hasFormula(like, version.workload) && f.mayStandIn(like, version.workload) {
			records = slices.AppendSeq(records, version.cells.in(everywhere()))
			records = append(records, jobchange.ListCheckedCells(f.View, version.workload)...)
		}
	}
	return lists.Keep(records, func(r *registry.Record) bool {
		c := r.Cell
		isOnPool := r.Key.Origin == like.Origin && c.GPU == like.Group.GPU && c.Driver == like.Group.Driver
		hasSettings := c.ChunkSize == like.Group.ChunkSize && maps.Equal(c.Env, like.Group.Env)
		return isOnPool && hasSettings && g.in.isOfTorch(r)
	})
}

// versionCells is a version of a job with its cells.
type versionCells struct {
	workload proto.Workload
	cells    *cells
}

// listOtherVersions returns the other versions of a group's job that have run on its GPU model and driver.
func (f *Fleet) listOtherVersions(origin proto.Origin, g proto.Group) (versions []versionCells) {
	workload, own := keysOf(origin, g)
	job := g.Workload.WithoutVersion()
	x := f.lockIndex()
	defer x.mu.Unlock()
	for variant, k := range x.subjects[workload] {
		variant.params = own.params
		w := k.group.Workload
		isOfJob := variant == own && k.cells != nil && w.WithoutVersion().Equal(job)
		if isOfJob && !w.Equal(g.Workload) {
			versions = append(versions, versionCells{w, k.cells.seal()})
		}
	}
	return versions
}

// hasFormula reports whether a version of the job has a cap for the same GPU, driver and settings as another formula.
func (f *Fleet) hasFormula(like proto.Coefficients, version proto.Workload) bool {
	like.Group.Workload = version
	set := f.View.Coefficients[registry.KeyOf(like)]
	return set != nil && slices.ContainsFunc(set.Models, proto.Coefficients.IsLimit)
}

// mayStandIn reports whether a formula may answer for a GPU that has a version without one; see installation.choices.
func (f *Fleet) mayStandIn(c proto.Coefficients, version proto.Workload) bool {
	for id, gpu := range f.View.Inventory.GPUs {
		isOnPool := gpu.Stack.Pool(gpu.Origin) == proto.PoolOf(c.Origin, c.Group.GPU, c.Group.Driver)
		if !isOnPool || !f.View.JobOn(id, version).Workload.Equal(version) {
			continue
		}
		earlier, hadAnother := f.View.EarlierJobOn(id, version)
		if !hadAnother || earlier.Equal(c.Group.Workload) || !f.hasFormula(c, earlier) {
			return true
		}
	}
	return false
}

// pendingNeed is what the pending runs of one size show. They fail under a cap below least, and pass under enough.
type pendingNeed struct {
	seqLen, batch int
	least, enough proto.Bytes
	// excess is by how much they exceed the group's own result for the size, if it has one.
	excess proto.Bytes
}

// findPendingNeed goes by the group's own result for the size if there is one, since a recording's peaks alone do not
// give its boundary.
func (g Group) findPendingNeed(r *registry.Record) pendingNeed {
	need := pendingNeed{seqLen: r.Cell.SeqLen, batch: r.Cell.Batch}
	own := lists.Keep(slices.Collect(g.in.scope.cells.in(atSize(need.seqLen, need.batch))), g.hasSettled)
	switch run := r.Recording(); {
	case len(own) > 0:
		need.excess = jobchange.FindExcess(r, own[0])
		if need.excess > 0 {
			need.least = own[0].AllocatorNeed() + need.excess
		}
	case run == nil:
	case r.Settled != nil:
		need.least = r.AllocatorNeed()
	default:
		need.least = *cmp.Or(run.Meters.PeakAllocated, new(proto.Bytes)) + r.Excess()
		need.enough = findRecordedPeak(r)
	}
	need.enough = max(need.enough, need.least)
	return need
}

// raiseToPendingRuns raises each piece of a group's formulas that is too low for a pending run, the largest first.
func (f *Fleet) raiseToPendingRuns(g Group, set formulaset.Set) formulaset.Set {
	needs := lists.Map(f.listPending(g, set[0]), g.findPendingNeed)
	slices.SortFunc(needs, func(a, b pendingNeed) int {
		byNeed := cmp.Or(cmp.Compare(b.enough, a.enough), cmp.Compare(b.least, a.least))
		return cmp.Or(byNeed, a.seqLen-b.seqLen, a.batch-b.batch)
	})
	fitted := set
	for _, need := range needs {
		served, isInDomain := findServed(set, need.seqLen, need.batch)
		if isInDomain && need.least > served {
			wanted := sizing.Size(sizing.Evidence{Boundary: need.enough}, cards.Card{}).Cap
			set = raisePiece(set, need.seqLen, need.batch, wanted-served)
		}
	}
	for _, need := range needs {
		served, isInDomain := findServed(fitted, need.seqLen, need.batch)
		if isInDomain && need.least > served && need.excess > 0 {
			set = g.raiseBeside(set, fitted, need)
		}
	}
	return set
}

// raiseBeside raises the pieces between a pending run and the next swept lengths by its excess, as their quotas are.
// They may have no cell, and so no run of their own. fitted has the same pieces as they were before any pending run.
func (g Group) raiseBeside(set, fitted formulaset.Set, need pendingNeed) formulaset.Set {
	gap := from(1)
	if shorter := g.in.findSwept(proto.Range{0, need.seqLen - 1}, only(need.batch), true); shorter != nil {
		gap[0] = shorter.Cell.SeqLen + 1
	}
	if longer := g.in.findSwept(from(need.seqLen+1), only(need.batch), false); longer != nil {
		gap[1] = longer.Cell.SeqLen - 1
	}
	for _, piece := range fitted.Target(proto.TargetCap) {
		length := max(piece.Domain.SeqLen[0], gap[0])
		isOnlyOfRun := piece.Domain.SeqLen == only(need.seqLen)
		if length > gap[1] || !piece.Domain.Contains(length, need.batch) || isOnlyOfRun {
			continue
		}
		served, _ := findServed(set, length, need.batch)
		lack := piece.Bytes(length, need.batch) + need.excess - served
		if lack > sizing.Script.ShareOf(served)/2 { // a smaller lack leaves half of the margin
			lack = lack.RoundUp(proto.MiB)
			why := fmt.Sprintf("lies beside a run that needed more, so its row is %d MiB higher until the next fit",
				lack/proto.MiB)
			set = markMissed(set, length, need.batch, lack, why)
		}
	}
	return set
}
