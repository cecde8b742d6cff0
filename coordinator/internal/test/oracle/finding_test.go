package oracle

import (
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Properties 9 and 10 are about the finding of sweeps that are out of date or miss a GPU. The oracle holds it against
// the quotas and formulas that a scheduler gets, and knows nothing of how the fleet arrives at it.

// oracleDismissal is the world as it was when a matrix was dismissed.
type oracleDismissal struct {
	gpus  []string
	index uint64
}

func (o *oracle) describeWorld() []string {
	return lists.Map(o.GPUs, func(g *toyfleet.GPU) string {
		seen := o.Replica.View().Inventory.GPUs[g.ID]
		return fmt.Sprint(g.Info().Stack, seen.Baseline.Context, o.script())
	})
}

// dismissOne does what fleetctl matrix acknowledge does for a matrix that the finding lists, if there is one.
func (o *oracle) dismissOne() string {
	listed := o.ListBehind()
	if len(listed) == 0 || !o.isWorldKnown() {
		return ""
	}
	sweep := pick(o, listed...).Matrix
	isDismissed, err := o.Leader.Dismiss(o.T.Context(), sweep.ID, "operator")
	o.Must(err)
	if !isDismissed {
		o.reject(9, "%s is listed, but cannot be dismissed", sweep.Name)
	}
	o.dismissals = append(o.dismissals, oracleDismissal{o.describeWorld(), o.Replica.Index})
	return fmt.Sprintf("%s is dismissed", sweep.Name)
}

// isWorldKnown is false after a restore, until the leader has seen each GPU again.
func (o *oracle) isWorldKnown() bool {
	return !slices.ContainsFunc(o.GPUs, func(g *toyfleet.GPU) bool {
		return o.Replica.View().Inventory.GPUs[g.ID] == nil
	})
}

// isDismissed reports whether one of a matrix's sweeps was, and nothing has changed since.
func (o *oracle) isDismissed(sweeps []*registry.Sweep) bool {
	for _, d := range slices.Backward(o.dismissals) {
		hasIt := func(s *registry.Sweep) bool { return s.Dismissed != nil && s.Dismissed.Index == d.index }
		if !slices.ContainsFunc(sweeps, hasIt) {
			continue
		}
		isNewGPU := func(gpu string) bool { return !slices.Contains(d.gpus, gpu) }
		isNewSubmission := func(s *registry.Sweep) bool {
			return s.Index > d.index && s.CatchUp == nil && rollout.Trigger(s) == nil
		}
		hasGrown := len(o.Replica.View().Inventory.Increases.Since(d.index)) > 0
		hasChanged := hasGrown || slices.ContainsFunc(o.describeWorld(), isNewGPU)
		return !hasChanged && !slices.ContainsFunc(sweeps, isNewSubmission)
	}
	return false
}

// listLiveSweeps returns those that stand for a matrix, by its name.
func (o *oracle) listLiveSweeps() map[string][]*registry.Sweep {
	byName := map[string][]*registry.Sweep{}
	for _, s := range o.listSweeps() {
		isRepeat := rollout.Trigger(s) != nil && rollout.Trigger(s).Repeats > 0
		isForOthers := s.CatchUp != nil && s.CatchUp.ForOthers
		isHelper := isRepeat || s.IsSpotCheck() || s.IsForReport()
		if !s.Cancelled && !isForOthers && !isHelper {
			byName[s.Name] = append(byName[s.Name], s)
		}
	}
	return byName
}

func isTwin(a, b proto.Cell) bool {
	hasSameSize := a.SeqLen == b.SeqLen && a.Batch == b.Batch
	return hasSameSize && a.QuotaKind == b.QuotaKind && maps.Equal(a.Env, b.Env)
}

// listTwins returns the swept cells with the size and settings of one, on any GPU.
func (o *oracle) listTwins(c proto.Cell) (twins []*registry.Record) {
	for _, r := range o.Replica.View().Records.All() {
		if len(r.Sweeps) > 0 && r.Recheck == nil && isTwin(r.Cell, c) {
			twins = append(twins, r)
		}
	}
	return twins
}

// listPromisedCells returns the cells of some sweeps that were not retracted, and have or should have a result.
func (o *oracle) listPromisedCells(sweeps []*registry.Sweep) (cells []proto.Cell) {
	wasGivenUp := func(r *registry.Record) bool { return r.IsAbandoned() || r.IsStranded() }
	isPromised := func(r *registry.Record) bool { return jobchange.HasResult(r) || wasGivenUp(r) }
	for _, s := range sweeps {
		for _, id := range s.Cells {
			r := o.Replica.View().Records.Get(registry.Key{Origin: s.Origin, Cell: id})
			isRetracted := s.HasRetracted(id) || (r.State() == proto.CellCancelled && !wasGivenUp(r))
			isListed := slices.ContainsFunc(cells, func(c proto.Cell) bool { return isTwin(c, r.Cell) })
			if !isRetracted && !isListed && slices.ContainsFunc(o.listTwins(r.Cell), isPromised) {
				cells = append(cells, r.Cell)
			}
		}
	}
	return cells
}

// listing says whether the finding has to list a matrix, and whether it may. Those differ only for an untested size
// that another matrix has swept, or that ran under another torch or version of the job.
type listing struct {
	must, may bool
	why       string
}

func (o *oracle) findListing(sweeps []*registry.Sweep) (s listing) {
	cells := o.listPromisedCells(sweeps)
	for _, model := range lists.Distinct(o.GPUs, modelOf) {
		for _, c := range cells {
			hasAny, hasOwn := o.hasResults(c, model, sweeps)
			for _, size := range listSizesNear(c, cells) {
				q := oracleQuestion{size, model, answer.AllDrivers, c.Env, c.QuotaKind}
				doubts := o.findDoubts(q)
				if isAlone(c, cells) {
					doubts = o.findDoubtsAlone(q)
				}
				isStale := doubts.Has(warning.OutOfDate, warning.StandIn, warning.NotCovered)
				isOwnSize := size == facts.Size{SeqLen: c.SeqLen, Batch: c.Batch}
				isMissed := !hasAny && len(doubts) > 0
				if isOwnSize && (isStale || isMissed) {
					return listing{true, true, fmt.Sprintf("%v has %q", q, doubts.Messages())}
				}
				restsOnOthers := !hasOwn && len(doubts) > 0
				s.may = s.may || isStale || restsOnOthers
			}
		}
	}
	return s
}

// isAlone reports whether no other cell has the same settings. No sweep gives such a one a formula.
func isAlone(c proto.Cell, cells []proto.Cell) bool {
	isAlike := func(other proto.Cell) bool { return other.QuotaKind == c.QuotaKind && maps.Equal(other.Env, c.Env) }
	return len(lists.Keep(cells, isAlike)) == 1
}

// findDoubtsAlone returns those that count for such a cell. Its formula only counts if each GPU has its own.
func (o *oracle) findDoubtsAlone(q oracleQuestion) warning.List {
	all := o.findDoubts(q)
	if all.Has(warning.StandIn, warning.NotCovered) {
		return o.findQuotaDoubts(q)
	}
	return o.findQuotaDoubts(q).With(all.Only(warning.OutOfDate)...)
}

// listSizesNear returns a cell's size, and those next to it within the range of the cells with its settings.
func listSizesNear(c proto.Cell, cells []proto.Cell) []facts.Size {
	sizes := []facts.Size{{SeqLen: c.SeqLen, Batch: c.Batch}}
	for _, other := range cells {
		if other.QuotaKind == c.QuotaKind && maps.Equal(other.Env, c.Env) {
			length := c.SeqLen + max(-1, min(1, other.SeqLen-c.SeqLen))
			sizes = lists.AddNew(sizes, facts.Size{SeqLen: length, Batch: c.Batch})
		}
	}
	return sizes
}

// hasResults reports whether a cell has a result under each driver of a GPU model, and whether some sweeps have one
// for each GPU's torch and version of the job too.
func (o *oracle) hasResults(c proto.Cell, model string, sweeps []*registry.Sweep) (hasAny, hasOwn bool) {
	hasAny = true
	hasOwn = true
	view := o.Replica.View()
	for _, g := range lists.Keep(o.GPUs, func(g *toyfleet.GPU) bool { return modelOf(g) == model }) {
		there := lists.Keep(o.listTwins(c), func(r *registry.Record) bool {
			return r.Cell.GPU == model && r.Cell.Driver == g.Driver && jobchange.HasResult(r)
		})
		isOwn := func(r *registry.Record) bool {
			hasCell := func(s *registry.Sweep) bool { return slices.Contains(r.Sweeps, s.ID) }
			isOfGPU := r.Group().Torch == g.Torch() && view.JobOn(g.ID, r.Cell.Workload).Workload.Equal(r.Cell.Workload)
			isStopped := r.State() == proto.CellCancelled || r.State() == proto.CellFailed
			isFinished := !isStopped && r.State() != proto.CellRunning
			hasOtherSearch := func(s *registry.Sweep) bool { return s.Search != sweeps[0].Search }
			isAsAsked := !slices.ContainsFunc(sweeps, hasOtherSearch) && slices.ContainsFunc(sweeps, hasCell)
			return isOfGPU && isFinished && isAsAsked
		}
		hasAny = hasAny && len(there) > 0
		hasOwn = hasOwn && slices.ContainsFunc(there, isOwn)
	}
	return hasAny, hasOwn
}

// checkFinding checks property 9. A sweep that waits for an offline GPU is not at rest, and has a finding of its own.
func (o *oracle) checkFinding() {
	listed := map[string]health.Sweep{}
	for _, sweep := range o.ListBehind() {
		listed[sweep.Matrix.Name] = sweep
	}
	live := o.listLiveSweeps()
	for _, name := range slices.Sorted(maps.Keys(listed)) {
		if live[name] == nil {
			o.reject(9, "%s is listed, although all its sweeps were cancelled or removed", name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(live)) {
		sweep, isListed := listed[name]
		if o.isDismissed(live[name]) {
			if isListed {
				o.reject(9, "%s is listed, although it was dismissed: %v", name, sweep.Reasons)
			}
			continue
		}
		s := o.findListing(live[name])
		if s.must && !isListed && !slices.ContainsFunc(live[name], o.isRunning) {
			o.reject(9, "%s is not listed, although %s", name, s.why)
		}
		if isListed && !s.may && !o.hasDoubtBetween(live[name]) {
			o.reject(9, "%s is listed, although none of its answers is behind: %v", name, sweep.Reasons)
		}
	}
}

// hasDoubtBetween reports whether some sweeps rest on others' results, and some size between their cells is not
// trusted. It asks about each one, so it is only for when those near the cells show nothing.
func (o *oracle) hasDoubtBetween(sweeps []*registry.Sweep) bool {
	cells := o.listPromisedCells(sweeps)
	for _, model := range lists.Distinct(o.GPUs, modelOf) {
		for _, c := range cells {
			if _, hasOwn := o.hasResults(c, model, sweeps); hasOwn {
				continue
			}
			for _, size := range listSizesAround(c, cells) {
				if len(o.findDoubts(oracleQuestion{size, model, answer.AllDrivers, c.Env, c.QuotaKind})) > 0 {
					return true
				}
			}
		}
	}
	return false
}

// listSizesAround returns the sizes that depend on one of some cells: from the smallest up to the next longer one.
func listSizesAround(c proto.Cell, cells []proto.Cell) (sizes []facts.Size) {
	shortest := slices.Min(lists.Map(cells, func(other proto.Cell) int { return other.SeqLen }))
	smallest := slices.Min(lists.Map(cells, func(other proto.Cell) int { return other.Batch }))
	longest := c.SeqLen
	for _, other := range cells {
		isLonger := other.SeqLen > c.SeqLen && other.Batch == c.Batch
		if isLonger && (longest == c.SeqLen || other.SeqLen < longest) {
			longest = other.SeqLen
		}
	}
	for batch := smallest; batch <= c.Batch; batch++ {
		for length := shortest; length <= longest; length++ {
			sizes = append(sizes, facts.Size{SeqLen: length, Batch: batch})
		}
	}
	return sizes
}

// followFinding does what the finding says, and reports whether it said anything.
func (o *oracle) followFinding() bool {
	var steps []health.Next
	for _, sweep := range o.ListBehind() {
		steps = append(steps, lists.Map(sweep.Reasons, func(r health.SweepReason) health.Next { return r.Next })...)
	}
	if slices.Contains(steps, health.NextOther) {
		o.tell(o.checkAllGPUs())
		o.work(untilAtRest)
		o.followChecks()
	}
	if len(steps) > 0 {
		again := slices.Contains(steps, health.NextRepair) || slices.Contains(steps, health.NextAgain)
		o.tell(fmt.Sprintf("--remeasure is submitted without a file, and --again is %t", again))
		o.StartRemeasure(coordinator.SubmitRequest{Again: again})
		o.work(untilAtRest)
	}
	return len(steps) > 0
}

// followChecks does what the check of a GPU says if it has found no tested cell to run.
func (o *oracle) followChecks() {
	lacksCells := func(g *toyfleet.GPU) bool {
		known := o.Replica.View().Inventory.GPUs[g.ID]
		return known != nil && known.Check != nil && len(known.Check.Cells) == 0
	}
	if !slices.ContainsFunc(o.GPUs, lacksCells) {
		return
	}
	tested := *o.matrices[0]
	tested.name = "for-checks"
	tested.certify = "edges"
	tested.kind = proto.QuotaAllocator
	tested.hasPolicy = false
	o.submitFile(&tested, false, false)
	o.work(untilAtRest)
	o.tell(o.checkAllGPUs())
	o.work(untilAtRest)
}

// checkCatchUp checks property 10. The command is needed once more if its own runs show that the job has grown, that
// a GPU differs, or that a cell which had failed everywhere can run.
func (o *oracle) checkCatchUp() {
	const mostTries = 4
	for try := 1; ; try++ {
		increases := len(o.Replica.View().Inventory.Increases)
		repairs := listRepairs(o.ListBehind())
		o.followFinding()
		listed := o.ListBehind()
		hasGrown := len(o.Replica.View().Inventory.Increases) > increases
		isNew := func(repair string) bool { return !slices.Contains(repairs, repair) }
		asksForMore := hasStep(listed, health.NextOther) || slices.ContainsFunc(listRepairs(listed), isNew)
		switch {
		case len(listed) == 0:
			return
		case (!hasGrown && !asksForMore) || try == mostTries:
			o.reject(10, "after --remeasure, the finding still has %q", health.Finding{Sweeps: &listed}.Lines())
		}
	}
}

// listRepairs names each matrix whose runs have failed, together with the GPUs where they did.
func listRepairs(sweeps []health.Sweep) (repairs []string) {
	for _, sweep := range sweeps {
		for _, reason := range sweep.Reasons {
			if reason.Next == health.NextRepair {
				repairs = append(repairs, sweep.Matrix.Name+": "+reason.Message)
			}
		}
	}
	return repairs
}

func hasStep(sweeps []health.Sweep, next health.Next) bool {
	return slices.ContainsFunc(sweeps, func(sweep health.Sweep) bool {
		return slices.ContainsFunc(sweep.Reasons, func(r health.SweepReason) bool { return r.Next == next })
	})
}

// checkQuietNight checks the rest of property 10: of two nights in a row, the second runs nothing unless the job has
// grown meanwhile.
func (o *oracle) checkQuietNight() string {
	increases := len(o.Replica.View().Inventory.Increases)
	o.work(untilAtRest)
	o.remeasureOutdated()
	o.work(untilAtRest)
	view := o.Replica.View()
	if len(view.Inventory.Increases) > increases {
		return ""
	}
	for _, reply := range o.StartRemeasure(coordinator.SubmitRequest{}) {
		if !o.Replica.View().Sweeps[reply.Matrix.ID].IsForReport() {
			o.reject(10, "the next night starts %s, although nothing has changed", reply.Matrix.ID)
		}
	}
	return ""
}
