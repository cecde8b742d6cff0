package standing

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/cover"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// outdatedCell is one whose result is from before its job grew or its GPUs changed, has nothing left to rest on, or
// lacks a run that this release would make.
type outdatedCell struct {
	*registry.Record
	hosts *hosts
	state state
	// growth is the increase that it does not include. It is zero if only the GPUs have changed.
	growth registry.Increase
	// hasLostSource says that it was predicted from recordings, all of which have been taken back.
	hasLostSource bool
	// hasUntestedCap says that it was bisected, and has never run under the cap that its answers have.
	hasUntestedCap bool
}

// listOutdated returns the job's cells that the answers on one GPU model rest on, whichever sweeps have them.
func (j *jobJudge) listOutdated(onModel []*hosts) (outdated []outdatedCell) {
	positions := map[registry.Key]int{}
	for _, h := range onModel {
		for _, cell := range j.listOutdatedOn(h) {
			at, isListed := positions[cell.Key]
			if !isListed {
				positions[cell.Key] = len(outdated)
				outdated = append(outdated, cell)
			} else if !outdated[at].canRun() {
				outdated[at] = cell
			}
		}
	}
	return outdated
}

// canRun reports whether an agent is there for the cell.
func (c outdatedCell) canRun() bool {
	return c.hosts.takeCells() && c.hosts.Status != registry.JobChanged
}

func (j *jobJudge) listOutdatedOn(h *hosts) (outdated []outdatedCell) {
	t := j.tableOf(h)
	if len(t.records) == 0 {
		return nil
	}
	followsTorch := j.followsTorch(h)
	records := lists.Keep(t.records, func(r *registry.Record) bool {
		isOfOtherTorch := followsTorch && !t.speaksFor(r, h.stack)
		return r.InForce().MeasuredSince() > 0 && r.Cell.RunsOn(h.stack) && !isOfOtherTorch
	})
	results := j.answers.TableOf(j.origin, t.records[0].Group())
	hasRecording := results.Cells.Overview().Any(func(t *facts.Traits) bool { return t.IsRecorded })
	gpus := j.answers.Fleet.Open(results, facts.Settings{}).GPUs
	increases := gpus.Increases.For(j.origin, h.stack.GPU, h.stack.Driver, h.Workload.Name)
	// Growth is looked at apart, so that comparing the GPUs finds only their own changes.
	gpus.Increases = cover.SortIncreases(increases.Keep(func(i registry.Increase) bool { return i.Workload == "" }))
	haveChanged := slices.ContainsFunc(records, func(r *registry.Record) bool { return isOfOtherGPUs(r, gpus) })
	for _, r := range records {
		// The predicted boundary of a whole process has the context of the runs that it was predicted from.
		hasBorrowedContext := r.Cell.QuotaKind != proto.QuotaAllocator && len(r.InForce().Runs) == 0
		cell := outdatedCell{Record: r, hosts: h, hasLostSource: !hasRecording && len(r.InForce().Runs) == 0}
		if increases.Outdate(r) {
			cell.growth = increases.NewestOf(j.origin, &r.Cell)
		}
		hasOtherGPUs := haveChanged && (hasBorrowedContext || isOfOtherGPUs(r, gpus))
		cell.hasUntestedCap = plan.LacksTestOfCap(r.InForce())
		lacksRun := cell.hasLostSource || cell.hasUntestedCap
		if cell.growth.Index > 0 || hasOtherGPUs || lacksRun {
			cell.state = j.findLastTry(cell, hasOtherGPUs)
			outdated = append(outdated, cell)
		}
	}
	return outdated
}

// isOfOtherGPUs reports whether the firmware or software of a cell's GPUs has changed since it ran.
func isOfOtherGPUs(record *registry.Record, gpus cover.Pool) bool {
	r := record.InForce()
	gpus = gpus.ForTorch(r.Group().Torch)
	return gpus.Compare(cover.Claim{Workload: r.Cell.Workload, Driver: r.Cell.Driver}, facts.Measure(r)).Outdated
}

// findLastTry says what has come of measuring an outdated cell again since the last change.
func (j *jobJudge) findLastTry(cell outdatedCell, hasOtherGPUs bool) state {
	if cell.Settled == nil {
		return running
	}
	var last *registry.Sweep
	for _, id := range cell.Sweeps {
		if sweep := j.View.Sweeps[id]; sweep.Remeasured {
			last = sweep
		}
	}
	now := j.setupsOn(j.origin, cell.hosts.stack)
	switch {
	case last == nil || last.Index < cell.growth.Index:
		return due
	case last.CatchUp == nil && hasOtherGPUs: // nothing says whether that was before or after they changed
		return due
	case last.CatchUp != nil && !last.CatchUp.Setups.Include(now):
		return due
	case hasOtherGPUs && cell.MeasuredSince() > last.Index && !now.Include(last.CatchUp.Setups): // its GPUs are gone
		return due
	case last.Cancelled && last.IsByHand():
		return due
	case last.Cancelled:
		return cancelled
	case j.View.RecordOf(last, cell.Key.Cell).State() == proto.CellFailed, cell.MeasuredSince() > last.Index:
		return failed
	}
	return due // its result was retracted, or its GPUs were gone for a while
}
