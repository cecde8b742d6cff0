package raises

import (
	"cmp"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/cover"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

// mostPairs is how many of a job's cells are compared between two drivers, the largest first.
const mostPairs = 256

// standIn adapts an answer to the part's driver, if it comes from another.
func standIn(in Input, f boundary.Finding) boundary.Finding {
	driver := in.Part.Driver
	quota := answer.DriverQuota{Driver: driver.Version, KeptBy: driver.KeptBy}
	if driver.Version != in.Group.Driver {
		cells := listCellsBehind(in, f)
		change := FindDriverChange(in.Fleet(), in.Situation, driver.Version, cmp.Or(f.Torch, in.Summary.Torch()), cells)
		inside := change.InsideAt(f.Boundary).RoundUp(f.Step)
		outside := change.Outside.RoundUp(f.Step)
		f = add(f, inside, outside, "the change measured under driver "+driver.Version)
		if f.CardTotal == in.CardTotal() {
			f.CardTotal = change.There.CardTotal()
		}
		quota.CarriedFrom = in.Group.Driver
		quota.Change = inside + outside
		quota.Unmeasured = !change.IsMeasured
		f.Covers = nil
		if change.IsMeasured && in.Part.HasResultsUnderDriver() {
			claim := describe(in, change.There, f)
			claim.Driver = driver.Version
			f.Covers = []cover.Part{change.There.Cover(claim, cells)}
		}
	}
	quota.Quota = f.Quota
	quota.Reserve = f.Reserve
	f.Drivers = []answer.DriverQuota{quota}
	return f
}

// DriverChange is how much more a job needs under another driver. A saving counts as no change, because it may not hold
// for other sizes.
type DriverChange struct {
	// There is the job's results, with the GPUs that have the other driver.
	There parts.Situation
	// IsMeasured says that some job has run under both.
	IsMeasured bool
	// Outside is the increase outside the allocator.
	Outside proto.Bytes

	// inside is the largest increase inside it. largest is the highest boundary that was compared, and insideAtLargest
	// is the increase of that one.
	inside, largest, insideAtLargest proto.Bytes
}

// FindDriverChange adds up what the GPUs with another driver need beyond those with the job's own, and the rest of the
// difference that runs under both have shown. cells are those that show the job's context.
func FindDriverChange(
	fleet *parts.Fleet, from parts.Situation, driver, torch string, cells []*facts.Fact,
) DriverChange {
	there := fleet.OnDriver(from.Knowledge, driver)
	there.GPUs = there.GPUs.ForTorch(torch)
	change := measureChange(fleet, driverPair{there, from.Group.Driver, driver}, torch)
	onGPUsThere := FindGPUChange(there.GPUs, there.Describe(torch), cells, from.Kind)
	onOwnGPUs := FindGPUChange(from.GPUs, from.Describe(torch), cells, from.Kind)
	change.Outside += max(0, onGPUsThere.Outside-onOwnGPUs.Outside)
	change.There = there
	return change
}

// InsideAt returns the increase inside the allocator for a boundary. Above all that were compared, it grows with the
// memory beyond the weights.
func (c DriverChange) InsideAt(boundary proto.Bytes) proto.Bytes {
	if boundary <= c.largest || c.largest == 0 {
		return c.inside
	}
	weights := c.There.Summary.Weights()
	if weights >= c.largest {
		weights = 0
	}
	scaled := float64(c.insideAtLargest) * float64(boundary-weights) / float64(c.largest-weights)
	return max(c.inside, proto.Bytes(scaled))
}

// measureChange compares the runs of the job's workload under two drivers or, if it has not run under both, those of
// all workloads on its GPU model.
func measureChange(fleet *parts.Fleet, p driverPair, torch string) DriverChange {
	origin := p.situation.Origin
	model := p.situation.Group.GPU
	workload := p.situation.Group.Workload.Name
	own := parts.Remember(fleet, parts.MemoKey{"own change", origin, model, p.from, p.to, torch, workload},
		func() DriverChange { return p.compare(fleet, fleet.Tables(origin, workload)) })
	if own.IsMeasured {
		return own
	}
	others := parts.Remember(fleet, parts.MemoKey{"any change", origin, model, p.from, p.to, torch},
		func() DriverChange { return p.compare(fleet, fleet.AllTables(origin)) })
	others.largest = 0 // an increase in another workload is not scaled with the job's size
	return others
}

// driverPair is two drivers of one GPU model. Runs under both are taken as they would turn out on the GPUs that have
// the second. Otherwise a firmware update that only one side has been measured with would hide the difference between
// the drivers, or be taken for one.
type driverPair struct {
	// situation has those GPUs.
	situation parts.Situation
	from, to  string
}

// compare compares those of some tables that have the second driver with their twins under the first.
func (p driverPair) compare(fleet *parts.Fleet, tables []*facts.Table) (change DriverChange) {
	for _, after := range tables {
		if group := after.Group; group.GPU == p.situation.Group.GPU && group.Driver == p.to {
			group.Driver = p.from
			p.compareTables(&change, fleet.TableOf(after.Origin, group), after)
		}
	}
	return change
}

func (p driverPair) compareTables(change *DriverChange, before, after *facts.Table) {
	seen := 0
	for cell := range after.Cells.Select(facts.Filter{Domain: before.Summary.Domain, Backward: true}) {
		for _, old := range before.ListTwins(cell) {
			p.compareCells(change, old, cell)
		}
		seen++
		if seen == mostPairs {
			break
		}
	}
	// The CUDA context hardly depends on the size, so runs of different sizes can be compared too.
	if before.Summary.Outside.IsKnown() && after.Summary.Outside.IsKnown() {
		change.IsMeasured = true
		outside := p.compareOutside(before.Cells.Overview().Examples(), after.Cells.Overview().Examples())
		change.Outside = max(change.Outside, outside)
	}
}

func (p driverPair) compareCells(change *DriverChange, before, after *facts.Fact) {
	var recordedOutside proto.Bytes
	if before.Outside().IsKnown() && after.Outside().IsKnown() {
		recordedOutside = after.Outside().Most - before.Outside().Most
		outside := p.compareOutside([]*facts.Fact{before}, []*facts.Fact{after})
		change.Outside = max(change.Outside, outside)
	}
	if before.Result == nil || after.Result == nil {
		return
	}
	was := p.boundaryToday(before)
	inside := p.boundaryToday(after) - was
	if after.IsWholeProcess() {
		inside -= recordedOutside
	}
	if before.IsBound() || after.IsBound() { // only a run that failed shows an increase then
		inside -= after.Boundary() - after.LeastNeed()
		if inside <= 0 {
			return
		}
	}
	change.IsMeasured = true
	change.inside = max(change.inside, inside)
	if cmp.Or(cmp.Compare(was, change.largest), cmp.Compare(inside, change.insideAtLargest)) > 0 {
		change.largest = was
		change.insideAtLargest = inside
	}
}

func (p driverPair) compareOutside(before, after []*facts.Fact) proto.Bytes {
	claim := cover.Claim{Driver: p.to}
	return MostOutside(p.situation.GPUs, claim, after...) - MostOutside(p.situation.GPUs, claim, before...)
}

// boundaryToday returns a cell's boundary, with what its workload has come to need more since it was measured.
func (p driverPair) boundaryToday(f *facts.Fact) proto.Bytes {
	increases := p.situation.GPUs.Increases.For(p.situation.Origin, f.Cell.GPU, f.Cell.Driver, f.Cell.Workload.Name)
	return f.Boundary() + increases.Since(f.OldestRun()).Inside(f.Boundary())
}
