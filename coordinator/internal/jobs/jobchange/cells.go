package jobchange

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Cells sorts the cells of a job on one stack by what is known of them for one copy. Nobody may change it.
type Cells struct {
	// Own are those of the copy's version. The next three lists are among them.
	Own []*registry.Record
	// Unchecked have a result that is not known to hold for the copy.
	Unchecked []*registry.Record
	// Unrecorded belong to the sweep of a changed job, and are still to run.
	Unrecorded []*registry.Record
	// Crashed have failed, although another version has a result for them.
	Crashed []*registry.Record
	// Unswept are the matrices with cells that this version lacks.
	Unswept []Unswept

	// inWork counts those of Own that have not settled. sizes has a *sizes for each program that was asked about.
	inWork int
	sizes  sync.Map
	// neverRan has the places at which other versions have only failed. No answer can lack those.
	neverRan map[place]bool
}

// Unswept is the newest sweep of a matrix, with those of its cells that some version of the job lacks.
type Unswept struct {
	Sweep *registry.Sweep
	Cells []proto.Cell
}

// HasDoubts reports whether any answer has to warn.
func (c *Cells) HasDoubts() bool {
	return len(c.Unchecked)+len(c.Unrecorded)+len(c.Crashed)+len(c.Unswept) > 0
}

// InWork returns how many of the version's cells have not settled.
func (c *Cells) InWork() int { return c.inWork }

// place is what a cell has in common with its twins in other versions of the job and of torch.
type place struct {
	seqLen, batch, chunkSize int
	env                      string
	kind                     proto.QuotaKind
	step                     proto.Bytes
}

func placeOf(c proto.Cell) place {
	return place{c.SeqLen, c.Batch, c.ChunkSize, proto.EnvString(c.Env), c.QuotaKind, c.Step}
}

// sortCells sorts the records of all versions of a deployment's job. earlier is the one that it had before, if any.
// Whatever it takes from other places than a cell's own must be among the witnesses.
func sortCells(v registry.View, d Deployment, earlier proto.Workload, records []*registry.Record) *Cells {
	own := lists.Keep(records, d.hasVersionOf)
	others := lists.Keep(records, func(r *registry.Record) bool { return !d.hasVersionOf(r) })
	cells := &Cells{Own: d.keepForTorch(own)}
	cells.inWork = len(lists.Keep(cells.Own, func(r *registry.Record) bool { return r.Settled == nil }))
	if d.Status != registry.JobUnreported {
		cells.Unchecked = findUnchecked(v.Jobs.Known[d.JobID()], d.InstalledJob, cells.Own, own)
	}
	hadResult := findPlaces(others, HasResult)
	cells.neverRan = findPlaces(others, func(r *registry.Record) bool {
		return r.State() == proto.CellFailed && !hadResult[placeOf(r.Cell)]
	})
	for _, r := range cells.Own {
		switch {
		case HasResult(r):
		case r.Settled == nil && r.RecordsItself:
			// A single size records itself too, whether or not its job has changed, and a matrix may join it meanwhile.
			if !v.Sweeps[r.Sweeps[0]].IsForReport() || hadResult[placeOf(r.Cell)] {
				cells.Unrecorded = append(cells.Unrecorded, r)
			}
		case r.State() == proto.CellFailed && hadResult[placeOf(r.Cell)]:
			cells.Crashed = append(cells.Crashed, r)
		}
	}
	if len(others) > 0 || slices.ContainsFunc(own, (*registry.Record).IsAbandoned) {
		cells.Unswept = findUnswept(v, d, earlier, records)
	}
	return cells
}

func findPlaces(records []*registry.Record, matches func(*registry.Record) bool) map[place]bool {
	places := map[place]bool{}
	for _, r := range lists.Keep(records, matches) {
		places[placeOf(r.Cell)] = true
	}
	return places
}

// HasResult reports whether a cell has something that a new recording can be compared with.
func HasResult(record *registry.Record) bool {
	r := record.InForce()
	hasBoundary := r.Settled != nil && r.Settled.Boundary.Boundary > 0
	return hasBoundary || r.Recording() != nil || r.FilledCard() != nil
}

func (d Deployment) hasVersionOf(r *registry.Record) bool { return r.Cell.Workload.Equal(d.Workload) }

func torchOf(r *registry.Record) string { return cmp.Or(r.Cell.Torch, r.InForce().Group().Torch) }

func (d Deployment) hasTorchOf(r *registry.Record) bool {
	return d.Stack.Torch != "" && torchOf(r) == d.Stack.Torch
}

// keepForTorch returns one record for each place. Those of another torch than the stack's count only if it has none.
func (d Deployment) keepForTorch(records []*registry.Record) []*registry.Record {
	if slices.ContainsFunc(records, d.hasTorchOf) {
		records = lists.Keep(records, func(r *registry.Record) bool { return d.hasTorchOf(r) || torchOf(r) == "" })
	}
	twins := lists.Group(records, func(r *registry.Record) place { return placeOf(r.Cell) })
	return lists.Map(twins, func(same []*registry.Record) *registry.Record {
		return slices.MaxFunc(same, func(a, b *registry.Record) int { return cmp.Compare(a.Cell.Torch, b.Cell.Torch) })
	})
}

// findUnswept returns the matrices whose newest sweep on a stack has cells that a deployment's version lacks. Sweeps
// of later versions do not count, unless it has come back from one: nothing has changed for it.
func findUnswept(v registry.View, d Deployment, earlier proto.Workload, records []*registry.Record) (all []Unswept) {
	swept := map[place]bool{}
	firstSweep := uint64(math.MaxUint64)
	for _, r := range records {
		if r.Cell.Workload.Equal(d.Workload) {
			firstSweep = min(firstSweep, v.Sweeps[r.Sweeps[0]].Index)
			swept[placeOf(r.Cell)] = swept[placeOf(r.Cell)] || r.State() != proto.CellCancelled || HasResult(r)
		}
	}
	isAsked := func(sweep *registry.Sweep, r *registry.Record) bool {
		if r.Cell.Workload.Equal(d.Workload) {
			return r.IsAbandoned()
		}
		return sweep.Index < firstSweep || r.Cell.Workload.Equal(earlier)
	}
	for _, sweep := range findNewestSweeps(v, records) {
		lacking := Unswept{Sweep: sweep}
		for _, r := range records {
			if !swept[placeOf(r.Cell)] && slices.Contains(r.Sweeps, sweep.ID) && isAsked(sweep, r) {
				lacking.Cells = append(lacking.Cells, r.Cell)
			}
		}
		slices.SortFunc(lacking.Cells, proto.Cell.Compare)
		if len(lacking.Cells) > 0 {
			all = append(all, lacking)
		}
	}
	return all
}

// findNewestSweeps returns the sweep that says which of these records each matrix asks for, the oldest first.
func findNewestSweeps(v registry.View, records []*registry.Record) []*registry.Sweep {
	newest := map[string]*registry.Sweep{}
	for _, r := range records {
		for _, id := range r.Sweeps {
			sweep := v.Sweeps[id]
			trigger := cmp.Or(sweep.Rollout, &proto.Rollout{}).Trigger
			isRepeat := trigger != nil && trigger.Kind == proto.TriggerRepeat
			isOfMatrix := !sweep.IsSpotCheck() && !sweep.IsForReport() && !isRepeat
			isWanted := !sweep.Cancelled && (sweep.CatchUp == nil || !sweep.CatchUp.ForOthers)
			asksForIt := isOfMatrix && isWanted && !sweep.HasRetracted(r.Key.Cell)
			if asksForIt && saysMore(sweep, newest[sweep.Name]) {
				newest[sweep.Name] = sweep
			}
		}
	}
	return sortSweeps(slices.Collect(maps.Values(newest)))
}

// saysMore reports whether a sweep tells better than another, which may be nil, what their matrix asks for. That is the
// newer one, unless it has only the cells that were out of date.
func saysMore(sweep, other *registry.Sweep) bool {
	isPartial := func(s *registry.Sweep) bool { return s.CatchUp != nil && s.Remeasured }
	switch {
	case other == nil:
		return true
	case isPartial(sweep) != isPartial(other):
		return isPartial(other)
	}
	return sweep.Index > other.Index
}

// ReplacesResults reports whether a sweep of some cells would measure one for the first time in its version of the
// job, while another version has it.
func ReplacesResults(v registry.View, origin proto.Origin, cells []proto.Cell) bool {
	type poolPlace struct {
		gpu, driver, job string
		place
	}
	placeOnPool := func(c proto.Cell) poolPlace { return poolPlace{c.GPU, c.Driver, jobKey(c.Workload), placeOf(c)} }
	if v.Jobs.Index == 0 {
		return false
	}
	fresh := map[poolPlace]proto.Workload{}
	for _, cell := range cells {
		r := v.Records.Get(registry.Key{Origin: origin, Cell: cell.ID()})
		if r == nil || !HasResult(r) {
			fresh[placeOnPool(cell)] = cell.Workload
		}
	}
	for key, r := range v.Records.All() {
		if key.Origin != origin || r.Recheck != nil || r.Cell.Workload.Name != cells[0].Workload.Name {
			continue
		}
		w, isFresh := fresh[placeOnPool(r.Cell)]
		if isFresh && !w.Equal(r.Cell.Workload) {
			return true
		}
	}
	return false
}
