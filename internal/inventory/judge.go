package inventory

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Verdicts has the verdict of every GPU in the inventory.
type Verdicts map[proto.AgentID]*Verdict

// Verdict is a GPU's verdict, and what the fleet does about it.
type Verdict struct {
	proto.GPUCheck
	gpu *registry.GPU
	// readings is the check that the verdict rests on, or nil.
	readings *registry.GPUCheck
	findings []finding
	// grown are the ways in which it needs more than the certifying runs did, if it agrees with the other GPUs.
	grown []finding
	// normal are the comparisons in which it did not stand out.
	normal []agreement
	// peers is how many other GPUs ran one of its cells.
	peers int
}

// comparison says what a GPU was compared with.
type comparison struct {
	// workload is that of the cell that it ran, if any.
	workload string
	// certified says that it was compared with the run that certified the cell, and not with other GPUs.
	certified bool
}

// agreement is a reading that was normal in a comparison.
type agreement struct {
	reading proto.GPUReading
	comparison
}

// finding is one way in which a GPU differs.
type finding struct {
	proto.GPUDifference
	comparison
	// outvoted says that a majority contradicts it.
	outvoted bool
	// weak says that a job which varies from run to run could cause it.
	weak bool
	// torch is what this GPU ran, and normalTorch what the others did.
	torch, normalTorch string
	// than is the certifying run, if it was compared with that.
	than *reading
	// unnamed says that it only counts as growth, and is not held against the GPU.
	unnamed bool
}

// Judge compares each GPU with the others of its model and driver.
func Judge(v registry.View) Verdicts {
	verdicts, pools := make(Verdicts, len(v.Inventory.GPUs)), map[poolKey][]*Verdict{}
	for id, gpu := range v.Inventory.GPUs {
		m := &Verdict{gpu: gpu, readings: gpu.Readings()}
		if m.readings != nil && isOutdated(v, gpu.Origin, m.readings) {
			m.readings = nil
		}
		pool := poolOf(gpu.Origin, gpu.Stack)
		verdicts[id], pools[pool] = m, append(pools[pool], m)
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
			m.add(proto.ReadingUsable, total+usable.normal, finding{outvoted: usable.outvotes(-total)})
		}
		if amount, ok := occupiedOf(m.gpu); ok && amount > occupied.normal && occupied.differs(amount) {
			m.add(proto.ReadingOccupied, amount-occupied.normal, finding{outvoted: occupied.outvotes(amount)})
		}
	}
}

// occupiedOf returns the least that was in use before any run of a GPU's last check, so that a passing process does not count.
// An incomplete check counts too, since a full card is often the reason.
func occupiedOf(gpu *registry.GPU) (least proto.Bytes, ok bool) {
	for _, check := range []*registry.GPUCheck{gpu.Check, gpu.Previous} {
		if ok || !gpu.IsCurrent(check) || check.IsRunning() {
			continue
		}
		for _, run := range check.Runs {
			if started := run.Allocated > 0 || run.Occupied > 0; started && (!ok || run.Occupied < least) {
				least, ok = run.Occupied, true
			}
		}
	}
	return least, ok
}

func (m *Verdict) add(reading proto.GPUReading, amount proto.Bytes, f finding) {
	f.GPUDifference = proto.GPUDifference{Reading: reading, Bytes: amount}
	m.findings = append(m.findings, f)
}

func (m *Verdict) agree(reading proto.GPUReading, c comparison) {
	m.normal = append(m.normal, agreement{reading, c})
}

// dropUnconfirmed drops the weak findings that one cell of a workload showed and another did not.
func (m *Verdict) dropUnconfirmed() {
	m.findings = slices.DeleteFunc(m.findings, func(f finding) bool {
		return f.weak && slices.Contains(m.normal, agreement{f.Reading, f.comparison})
	})
}

// noteGrowth keeps the findings that show a change on all GPUs, and drops those that are no fault of this one.
func (m *Verdict) noteGrowth() {
	if !slices.ContainsFunc(m.findings, func(f finding) bool { return !f.certified && f.Reading != proto.ReadingOccupied }) {
		m.grown = slices.DeleteFunc(slices.Clone(m.findings), func(f finding) bool { return f.Reading == proto.ReadingOccupied })
	}
	m.findings = slices.DeleteFunc(m.findings, func(f finding) bool { return f.unnamed })
}

// keepStrongest keeps one finding for each reading: one against other GPUs if there is one, and the largest.
func (m *Verdict) keepStrongest() {
	weight := func(f finding) []proto.Bytes {
		return []proto.Bytes{choose[proto.Bytes](f.outvoted, 1, 0), choose[proto.Bytes](f.certified, 0, 1), max(f.Bytes, -f.Bytes)}
	}
	var kept []finding
	for _, f := range m.findings {
		switch at := slices.IndexFunc(kept, func(o finding) bool { return o.Reading == f.Reading }); {
		case at < 0:
			kept = append(kept, f)
		case slices.Compare(weight(f), weight(kept[at])) > 0:
			kept[at] = f
		}
	}
	m.findings = kept
}

func (m *Verdict) has(r proto.GPUReading) bool {
	return slices.ContainsFunc(m.findings, func(f finding) bool { return f.Reading == r })
}
