package inventory

import (
	"cmp"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// reading is what one GPU showed of one cell.
type reading struct {
	of    *Verdict // nil for the run that certified the cell
	agent proto.AgentID
	// index is the raft index at which the check began, or of the certifying run.
	index              uint64
	workload, torch    string
	context, allocated proto.Bytes // 0 if no run passed
	// baseline is the part of the context that the GPU's baseline accounts for, or 0.
	baseline        proto.Bytes
	total, occupied proto.Bytes
	weights         proto.Bytes
	// boundary is the one that was tested. shift is +1 if the GPU's own is higher, and -1 if it is lower.
	boundary, shift proto.Bytes
}

// readingsKey names the readings that can be compared.
type readingsKey struct {
	cell     proto.CellID
	boundary proto.Bytes
}

// readCell also reports whether the cell's boundary may vary from run to run. The reading is nil if no run decided anything.
func readCell(m *Verdict, c registry.CheckedCell) (r *reading, varies bool) {
	check := m.readings
	r = &reading{of: m, agent: m.gpu.ID, index: check.Index, workload: c.Cell.Workload.Name, total: check.Card.Total, boundary: c.Boundary}
	r.occupied, _ = occupiedOf(m.gpu)
	at, below := countRuns(check, c.ID, c.Boundary), countRuns(check, c.ID, c.Boundary-c.Cell.Step)
	switch {
	case at.decided() == 0:
		return nil, false
	case at.passed == 0:
		r.shift = 1
	case below.passed > 0 && below.failed == 0:
		r.shift = -1
	}
	for _, run := range check.Runs {
		if run.Cell != c.ID {
			continue
		}
		r.torch = cmp.Or(run.Torch, r.torch)
		if run.Outcome.Verdict() == proto.VerdictPass && r.allocated == 0 {
			r.context, r.baseline, r.allocated = run.Context, run.BaselineContext, run.Allocated
		}
	}
	return r, c.Inexact || at.passed*at.failed > 0 || below.passed*below.failed > 0
}

// readCertified returns the reading of the run that certified a cell, or nil. The record may be nil.
func readCertified(record *registry.Record) *reading {
	if record == nil {
		return nil
	}
	run := certifyingRun(record.InForce())
	if run == nil {
		return nil
	}
	meters := readMeters(run.Meters)
	return &reading{agent: run.Agent, index: run.Index, torch: run.Stack.Torch, context: meters.Context, allocated: meters.Allocated,
		baseline: contextOf(record.Cell, run.Meters),
		total:    run.Card.Total, occupied: meters.Occupied, boundary: run.Quota, weights: weightsOf(record.InForce())}
}

// isOutdated reports whether somebody had a check's cells measured again since, with other results. The job or the
// firmware has changed then, and the old readings must not outvote a GPU that shows the new normal.
func isOutdated(v registry.View, origin proto.Origin, check *registry.GPUCheck) bool {
	return slices.ContainsFunc(check.Cells, func(c registry.CheckedCell) bool {
		record := v.Records.Get(registry.Key{Origin: origin, Cell: c.ID})
		if record == nil {
			return false
		}
		at := slices.IndexFunc(record.Earlier, func(r *registry.Record) bool { return r.Replaced > check.Index })
		if at < 0 {
			return false
		}
		then, now := readCertified(record.Earlier[at]), readCertified(record)
		return then != nil && now != nil && (then.boundary != now.boundary || disagree(then.context, now.context))
	})
}

// disagree reports whether two amounts are known, and further apart than the tolerance.
func disagree(a, b proto.Bytes) bool { return a > 0 && b > 0 && max(a-b, b-a) > tolerance }

// moveTo restates a reading for the boundary that a cell has now. That is another one than was tested if an odd GPU
// had certified the cell. Where the runs do not tell on which side the GPU's own boundary is, the allocated peak does.
func (r *reading) moveTo(certified reading) {
	side := proto.Bytes(cmp.Compare(r.boundary, certified.boundary))
	switch {
	case side == 0:
	case r.shift == 0 || r.shift == side:
		r.shift = side
	case r.allocated == 0: // it never passed
	case disagree(r.allocated, certified.allocated):
		r.shift = proto.Bytes(cmp.Compare(r.allocated, certified.allocated))
	default:
		r.shift = 0
	}
	r.boundary = certified.boundary
}

// compareCells compares the context and the boundary of each cell that some GPUs with one torch ran.
func compareCells(v registry.View, origin proto.Origin, members []*Verdict) {
	readings, certified, varying := map[readingsKey][]reading{}, map[proto.CellID]*reading{}, map[proto.CellID]bool{}
	for _, m := range members {
		if m.readings == nil {
			continue
		}
		for _, c := range m.readings.Cells {
			r, varies := readCell(m, c)
			if r == nil {
				continue
			}
			if _, known := certified[c.ID]; !known {
				certified[c.ID] = readCertified(v.Records.Get(registry.Key{Origin: origin, Cell: c.ID}))
			}
			if certified[c.ID] != nil {
				r.moveTo(*certified[c.ID])
			}
			key := readingsKey{c.ID, r.boundary}
			readings[key], varying[c.ID] = append(readings[key], *r), varying[c.ID] || varies
		}
	}
	keys := slices.SortedFunc(maps.Keys(readings), func(a, b readingsKey) int {
		return cmp.Or(cmp.Compare(a.cell, b.cell), cmp.Compare(a.boundary, b.boundary))
	})
	for _, key := range keys {
		// The only GPU of a model and driver is what jobs get, so the run of one that is gone has no vote against it.
		c := certified[key.cell]
		votes := c != nil && len(members) > 1 && slices.ContainsFunc(readings[key], func(r reading) bool { return r.torch == c.torch })
		compareReadings(readings[key], choose(votes, c, nil), varying[key.cell])
	}
	odd := map[proto.AgentID]bool{}
	for _, m := range members {
		m.dropUnconfirmed()
		odd[m.gpu.ID] = slices.ContainsFunc(m.findings, func(f finding) bool { return f.Reading != proto.ReadingOccupied })
	}
	for _, key := range keys {
		// What an odd GPU certified is not held against the others. Yet it may be the last that an update has not reached,
		// unless the others already needed more when they ran the cell.
		if c := certified[key.cell]; c != nil && (!odd[c.agent] || !ranWithMore(v.Records.Get(registry.Key{Origin: origin, Cell: key.cell}), *c)) {
			compareWithCertified(readings[key], *c, varying[key.cell], odd[c.agent])
		}
	}
}

// ranWithMore reports whether a run of a cell had a larger context or more tensors than the one that certified it.
func ranWithMore(record *registry.Record, certified reading) bool {
	return slices.ContainsFunc(record.InForce().Runs, func(run registry.Run) bool {
		m := readMeters(run.Meters)
		return run.Outcome.Verdict() == proto.VerdictPass && (m.Context > certified.context+tolerance || m.Allocated > certified.allocated+tolerance)
	})
}

// compareReadings finds the GPUs whose readings of one cell differ from the normal ones. certified may be nil.
func compareReadings(readings []reading, certified *reading, varies bool) {
	voters := readings
	if certified != nil && !slices.ContainsFunc(readings, func(r reading) bool { return r.agent == certified.agent }) {
		voters = append(slices.Clip(readings), *certified)
	}
	if !slices.ContainsFunc(voters, func(r reading) bool { return r.context > 0 && r.baseline == 0 }) {
		voters = withoutBaselines(voters) // compareContexts has compared that part
		readings = voters[:len(readings)]
	}
	context, allocated, shift := poll{within: tolerance}, poll{within: tolerance}, poll{}
	for _, r := range voters {
		if r.context > 0 {
			context.vote(r.context, r.of)
		}
		if r.allocated > 0 {
			allocated.vote(r.allocated, r.of)
		}
		shift.vote(r.shift, r.of)
	}
	context.count()
	allocated.count()
	shift.count()
	torches := map[string]int{}
	for _, r := range voters {
		if !shift.differs(r.shift) && !disagree(r.context, context.normal) {
			torches[r.torch]++
		}
	}
	normalTorch := commonest(torches)
	for _, r := range readings {
		r.of.peers = max(r.of.peers, len(voters)-1)
		f := finding{comparison: comparison{workload: r.workload}, torch: r.torch, normalTorch: normalTorch}
		if disagree(r.context, context.normal) {
			f.outvoted = context.outvotes(r.context, r.of)
			r.addContext(f, context.normal)
		} else if r.context > 0 && context.agreeing > 1 {
			r.of.agree(proto.ReadingContext, f.comparison)
		}
		if shift.differs(r.shift) {
			f.outvoted = shift.outvotes(r.shift, r.of)
			r.addBoundary(f, r.shift > shift.normal, allocated.normal, varies)
		} else if r.shift != 0 && disagree(r.allocated, allocated.normal) { // all are off the certified boundary, but not equally far
			f.outvoted = allocated.outvotes(r.allocated, r.of)
			r.addBoundary(f, r.allocated > allocated.normal, allocated.normal, varies)
		} else if shift.agreeing > 1 {
			r.of.agree(proto.ReadingBoundary, f.comparison)
		}
	}
}

// withoutBaselines returns the readings with only the part of each context that came after the first tensor.
func withoutBaselines(readings []reading) []reading {
	readings = slices.Clone(readings)
	for i, r := range readings {
		if r.context > 0 {
			readings[i].context = max(1, r.context-r.baseline) // 0 would mean that it is unknown
		}
	}
	return readings
}

// desktopSwing is by how much a desktop's use of a card may grow over time without a remark.
const desktopSwing = proto.GiB

// compareWithCertified finds the GPUs that agree with the others, but for which the fleet's answers no longer hold.
// Under another torch they may need more: the formulas of that version are separate.
func compareWithCertified(readings []reading, certified reading, varies, unnamed bool) {
	for _, r := range readings {
		if r.index < certified.index {
			continue
		}
		f := finding{comparison: comparison{r.workload, true}, than: &certified, unnamed: unnamed}
		if disagree(r.total, certified.total) && !unnamed {
			r.of.add(proto.ReadingUsable, r.total-certified.total, f)
		}
		if more := r.occupied - certified.occupied; more > desktopSwing {
			r.of.add(proto.ReadingOccupied, more, f)
		}
		if r.torch != certified.torch {
			continue
		}
		if disagree(r.context, certified.context) && r.context > certified.context {
			f := f
			f.inBaseline = r.baseline > 0 && certified.baseline > 0 && r.context-r.baseline <= certified.context-certified.baseline+tolerance
			r.addContext(f, certified.context)
		} else if r.context > 0 && certified.context > 0 {
			r.of.agree(proto.ReadingContext, f.comparison)
		}
		if r.shift > 0 {
			r.addBoundary(f, true, certified.allocated, varies)
		} else {
			r.of.agree(proto.ReadingBoundary, f.comparison)
		}
	}
}

// addContext adds a context that is not normal. One reading is weak evidence: it is sampled, and some jobs load other kernels in each run.
func (r reading) addContext(f finding, normal proto.Bytes) {
	f.weak = true
	r.of.add(proto.ReadingContext, r.context-normal, f)
}

// addBoundary adds a boundary that is higher or lower than normal. The change of the allocated peak is the estimate of
// the amount. Without such a change the evidence is weak, and does not count for a cell that is known to vary from run to run.
func (r reading) addBoundary(f finding, higher bool, normalAllocated proto.Bytes, varies bool) {
	if f.weak = !disagree(r.allocated, normalAllocated); f.weak && varies {
		return
	}
	var change proto.Bytes
	if r.allocated > 0 && normalAllocated > 0 {
		change = r.allocated - normalAllocated
	}
	r.of.add(proto.ReadingBoundary, choose(higher, max(change, proto.DefaultStep), min(change, -proto.DefaultStep)), f)
}
