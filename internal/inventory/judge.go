package inventory

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Verdict is a GPU's verdict, and what the fleet does about it.
type Verdict struct {
	proto.GPUCheck
	gpu      *registry.GPU
	findings []finding
	// peers is how many other GPUs ran one of its cells.
	peers int
}

// finding is one way in which a GPU differs.
type finding struct {
	proto.GPUDifference
	// outvoted says that a majority contradicts it. Without one, it is compared with its equals in number or with certified results.
	outvoted bool
	// certified says that it was compared with the run that certified a cell, and not with other GPUs.
	certified bool
	// normalTorch is what the others ran, if it is not what this GPU ran.
	torch, normalTorch string
}

// Judge returns the verdict of every GPU in the inventory.
func Judge(v registry.View) map[proto.AgentID]*Verdict {
	verdicts, pools := make(map[proto.AgentID]*Verdict, len(v.Inventory.GPUs)), map[poolKey][]*Verdict{}
	for id, gpu := range v.Inventory.GPUs {
		verdicts[id] = &Verdict{gpu: gpu}
		pool := poolOf(gpu.Origin, gpu.Stack)
		pools[pool] = append(pools[pool], verdicts[id])
	}
	for pool, members := range pools {
		compareCards(members)
		compareCells(v, pool.origin, members)
		for _, m := range members {
			m.conclude()
		}
	}
	return verdicts
}

// compareCards compares the memory that is there for jobs.
func compareCards(members []*Verdict) {
	usable, occupied := poll{within: tolerance}, poll{within: tolerance}
	for _, m := range members {
		if m.gpu.Card.Total > 0 {
			usable.values = append(usable.values, -m.gpu.Card.Total)
		}
		if amount, ok := occupiedOf(m.gpu); ok {
			occupied.values = append(occupied.values, amount)
		}
	}
	usable.count()
	occupied.count()
	for _, m := range members {
		if total := m.gpu.Card.Total; total > 0 && usable.differs(-total) {
			m.add(finding{GPUDifference: proto.GPUDifference{Reading: proto.ReadingUsable, Bytes: total + usable.normal}, outvoted: usable.outvotes(-total)})
		}
		if amount, ok := occupiedOf(m.gpu); ok && amount > occupied.normal && occupied.differs(amount) {
			m.add(finding{GPUDifference: proto.GPUDifference{Reading: proto.ReadingOccupied, Bytes: amount - occupied.normal}})
		}
	}
}

// finishedCheck returns a GPU's current check if it has ended, or nil.
func finishedCheck(gpu *registry.GPU) *registry.GPUCheck {
	if c := currentCheck(gpu); !c.IsRunning() {
		return c
	}
	return nil
}

// occupiedOf returns the least that was in use before any run of a GPU's check, so that a passing process does not count.
func occupiedOf(gpu *registry.GPU) (least proto.Bytes, ok bool) {
	check := finishedCheck(gpu)
	if check == nil {
		return 0, false
	}
	for _, run := range check.Runs {
		if started := run.Allocated > 0 || run.Occupied > 0; started && (!ok || run.Occupied < least) {
			least, ok = run.Occupied, true
		}
	}
	return least, ok
}

// reading is what one GPU showed of one cell.
type reading struct {
	of                 *Verdict // nil for the run that certified the cell
	agent              proto.AgentID
	torch              string
	context, allocated proto.Bytes // 0 if no run passed
	// boundary is the one that was tested. shift is +1 if the GPU's own is higher, and -1 if it is lower.
	boundary, shift proto.Bytes
}

func readCell(m *Verdict, check *registry.GPUCheck, c registry.CheckedCell) (reading, bool) {
	id := c.ID
	r := reading{of: m, agent: m.gpu.ID, boundary: c.Boundary}
	at, below := countRuns(check, id, c.Boundary), countRuns(check, id, c.Boundary-c.Cell.Step)
	switch {
	case at.decided() == 0:
		return r, false
	case at.passed == 0:
		r.shift = 1
	case below.passed > 0 && below.failed == 0:
		r.shift = -1
	}
	for _, run := range check.Runs {
		if run.Cell == id {
			r.torch = run.Torch
		}
		if run.Cell == id && run.Outcome.Verdict() == proto.VerdictPass && r.allocated == 0 {
			r.context, r.allocated = run.Context, run.Allocated
		}
	}
	return r, true
}

// compareCells compares the context and the boundary of each cell that the GPUs ran.
func compareCells(v registry.View, origin proto.Origin, members []*Verdict) {
	var ids []proto.CellID
	readings := map[proto.CellID][]reading{}
	for _, m := range members {
		check := finishedCheck(m.gpu)
		if check == nil {
			continue
		}
		for _, c := range check.Cells {
			if r, ok := readCell(m, check, c); ok {
				ids, readings[c.ID] = append(ids, c.ID), append(readings[c.ID], r)
			}
		}
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	certified := map[proto.CellID]*reading{}
	for _, id := range ids {
		certified[id] = readCertified(v.Records.Get(registry.Key{Origin: origin, Cell: id}))
		compareReadings(readings[id], certified[id])
	}
	odd := map[proto.AgentID]bool{}
	for _, m := range members {
		odd[m.gpu.ID] = m.has(proto.ReadingContext) || m.has(proto.ReadingBoundary)
	}
	for _, id := range ids {
		// What an odd GPU certified is measured again, and is not held against the others.
		if c := certified[id]; c != nil && !odd[c.agent] {
			compareWithCertified(readings[id], *c)
		}
	}
}

func readCertified(record *registry.Record) *reading {
	run := certifyingRun(record)
	if run == nil {
		return nil
	}
	meters := readMeters(run.Meters)
	return &reading{agent: run.Agent, torch: run.Stack.Torch, context: meters.Context, allocated: meters.Allocated, boundary: run.Quota}
}

// compareReadings finds the GPUs whose readings of one cell differ from the normal ones. certified may be nil.
func compareReadings(readings []reading, certified *reading) {
	voters := readings
	if certified != nil && !slices.ContainsFunc(readings, func(r reading) bool { return r.agent == certified.agent }) {
		voters = append(slices.Clip(readings), *certified)
	}
	context, allocated, shifts, torches := poll{within: tolerance}, poll{}, map[proto.Bytes]*poll{}, map[string]int{}
	for _, r := range voters {
		if r.context > 0 {
			context.values = append(context.values, r.context)
		}
		if r.allocated > 0 {
			allocated.values = append(allocated.values, r.allocated)
		}
		if shifts[r.boundary] == nil {
			shifts[r.boundary] = &poll{}
		}
		shifts[r.boundary].values = append(shifts[r.boundary].values, r.shift)
	}
	context.count()
	allocated.count()
	for _, p := range shifts {
		p.count()
	}
	for _, r := range voters {
		if !shifts[r.boundary].differs(r.shift) && (r.context == 0 || !context.differs(r.context)) {
			torches[r.torch]++
		}
	}
	normalTorch := commonest(torches)
	for _, r := range readings {
		r.of.peers = max(r.of.peers, len(voters)-1)
		f := finding{torch: r.torch, normalTorch: normalTorch}
		if r.context > 0 && context.differs(r.context) {
			f.GPUDifference, f.outvoted = proto.GPUDifference{Reading: proto.ReadingContext, Bytes: r.context - context.normal}, context.outvotes(r.context)
			r.of.add(f)
		}
		if p := shifts[r.boundary]; p.differs(r.shift) {
			f.GPUDifference, f.outvoted = r.boundaryDifference(allocated.normal, r.shift > p.normal), p.outvotes(r.shift)
			r.of.add(f)
		}
	}
}

// compareWithCertified finds the GPUs that agree with the others, but need more than the fleet's answers rest on.
// Under another torch they may: the cells of that version are separate.
func compareWithCertified(readings []reading, certified reading) {
	for _, r := range readings {
		if r.torch != certified.torch {
			continue
		}
		if more := r.context - certified.context; certified.context > 0 && more > tolerance {
			r.of.add(finding{GPUDifference: proto.GPUDifference{Reading: proto.ReadingContext, Bytes: more}, certified: true})
		}
		if r.shift > 0 && r.boundary == certified.boundary {
			r.of.add(finding{GPUDifference: r.boundaryDifference(certified.allocated, true), certified: true})
		}
	}
}

// boundaryDifference estimates by how much a boundary differs from the change of the allocated peak. It is one step at least.
func (r reading) boundaryDifference(normalAllocated proto.Bytes, higher bool) proto.GPUDifference {
	var change proto.Bytes
	if r.allocated > 0 && normalAllocated > 0 {
		change = r.allocated - normalAllocated
	}
	if higher {
		return proto.GPUDifference{Reading: proto.ReadingBoundary, Bytes: max(change, proto.DefaultStep)}
	}
	return proto.GPUDifference{Reading: proto.ReadingBoundary, Bytes: min(change, -proto.DefaultStep)}
}

// add keeps one finding for each reading: the one against other GPUs if there is one, and the largest.
func (m *Verdict) add(f finding) {
	size := func(f finding) proto.Bytes { return max(f.Bytes, -f.Bytes) }
	switch at := slices.IndexFunc(m.findings, func(o finding) bool { return o.Reading == f.Reading }); {
	case at < 0:
		m.findings = append(m.findings, f)
	case f.certified == m.findings[at].certified && size(f) > size(m.findings[at]):
		m.findings[at] = f
	}
}

func (m *Verdict) has(r proto.GPUReading) bool {
	return slices.ContainsFunc(m.findings, func(f finding) bool { return f.Reading == r })
}
