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
	// grown are the cells in which it needs more inside the allocator than the certifying runs did, if it agrees with the other GPUs.
	grown []finding
	// normal are the comparisons in which it did not stand out.
	normal []agreement
	// peers is how many other GPUs ran one of its cells.
	peers int
	// usualTorch is the torch of most GPUs, if this one has another.
	usualTorch string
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
	// inBaseline says that the GPU's baseline shows it, so that answers allow for it unless the GPU is set aside.
	inBaseline bool
	// carried says that it was found under the GPU's previous driver or torch, and that nothing has tested it since.
	carried bool
	// unnamed says that it only counts as growth, and is not held against the GPU.
	unnamed bool
}

// Judge compares each GPU with the others of its model, driver and torch.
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
		byTorch := map[string][]*Verdict{}
		for _, m := range members {
			byTorch[m.gpu.Stack.Torch] = append(byTorch[m.gpu.Stack.Torch], m)
		}
		for _, alike := range byTorch {
			compareContexts(alike)
			compareCells(v, pool.origin, alike)
			carryDifferences(alike)
		}
		markOtherTorches(byTorch)
		keepOneWorking(members)
		for _, m := range members {
			m.conclude()
		}
	}
	return verdicts
}

// compareCards compares the memory that is there for jobs: NVML's total, and torch's, which leaves out the firmware's part.
func compareCards(members []*Verdict) {
	total, usable, occupied := poll{within: tolerance}, poll{within: tolerance}, poll{within: tolerance}
	for _, m := range members {
		if m.gpu.Card.Total > 0 {
			total.vote(-m.gpu.Card.Total, m)
		}
		if m.gpu.Baseline.Usable > 0 {
			usable.vote(-m.gpu.Baseline.Usable, m)
		}
		if amount, ok := occupiedOf(m.gpu); ok {
			occupied.vote(amount, m)
		}
	}
	total.count()
	usable.count()
	occupied.count()
	for _, m := range members {
		if amount := m.gpu.Card.Total; amount > 0 && total.differs(-amount) {
			m.add(proto.ReadingUsable, amount+total.normal, finding{outvoted: total.outvotes(-amount, m)})
		} else if amount := m.gpu.Baseline.Usable; amount > 0 && len(usable.values) > len(members)/2 && usable.differs(-amount) {
			m.add(proto.ReadingUsable, amount+usable.normal, finding{outvoted: usable.outvotes(-amount, m)})
		}
		if amount, ok := occupiedOf(m.gpu); ok && amount > occupied.normal && occupied.differs(amount) {
			m.add(proto.ReadingOccupied, amount-occupied.normal, finding{outvoted: occupied.outvotes(amount, m)})
		}
	}
}

// compareContexts compares the baseline contexts of GPUs with one torch. A smaller one sets no GPU aside, because
// answers raise its results to the others' context. That of an earlier driver or torch counts only if the GPU differed then.
func compareContexts(members []*Verdict) {
	context := poll{within: tolerance}
	members = slices.DeleteFunc(slices.Clone(members), func(m *Verdict) bool {
		return m.gpu.Baseline.Context == 0 || m.gpu.Inherited && m.gpu.Differed.Reading == ""
	})
	for _, m := range members {
		context.vote(m.gpu.Baseline.Context, m)
	}
	context.count()
	for _, m := range members {
		if own := m.gpu.Baseline.Context; context.differs(own) {
			m.add(proto.ReadingContext, own-context.normal, finding{inBaseline: true, outvoted: own > context.normal && context.outvotes(own, m)})
		}
	}
}

// carryDifferences keeps the verdicts of GPUs that differed under their last driver or torch, until a GPU that did not
// has the new one too.
func carryDifferences(members []*Verdict) {
	if slices.ContainsFunc(members, func(m *Verdict) bool { return m.gpu.Differed.Reading == "" }) {
		return
	}
	for _, m := range members {
		if d := m.gpu.Differed; !m.has(d.Reading) {
			m.add(d.Reading, d.Bytes, finding{carried: true, inBaseline: m.gpu.Baseline.Context > 0})
		}
	}
}

// keepOneWorking sets no online GPU aside if that would hit them all, as when each is odd in its own way.
// Answers then cover them all, and sweeps go on.
func keepOneWorking(members []*Verdict) {
	online := slices.DeleteFunc(slices.Clone(members), func(m *Verdict) bool { return !m.gpu.Online })
	if slices.ContainsFunc(online, func(m *Verdict) bool { return !m.misleads() }) {
		return
	}
	for _, m := range online {
		for i := range m.findings {
			m.findings[i].outvoted = false
		}
	}
}

// markOtherTorches marks the GPUs that do not have the commonest torch. They leave the cells that name no torch to
// the others, because a cell whose runs had different versions is right for neither.
func markOtherTorches(byTorch map[string][]*Verdict) {
	counts := map[string]int{}
	for torch, members := range byTorch {
		counts[torch] = choose(torch == "", 0, len(members))
	}
	usual := commonest(counts)
	for torch, members := range byTorch {
		for _, m := range members {
			m.usualTorch = choose(torch == usual || torch == "", "", usual)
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
	if !slices.ContainsFunc(m.findings, func(f finding) bool { return !f.certified && !f.inBaseline && f.Reading != proto.ReadingOccupied }) {
		m.grown = slices.DeleteFunc(slices.Clone(m.findings), func(f finding) bool { return f.Reading != proto.ReadingBoundary })
	}
	m.findings = slices.DeleteFunc(m.findings, func(f finding) bool { return f.unnamed })
}

// keepStrongest keeps one finding for each reading. It prefers one that answers do not allow for, then one against other
// GPUs, and then the largest.
func (m *Verdict) keepStrongest() {
	weight := func(f finding) []proto.Bytes {
		return []proto.Bytes{choose[proto.Bytes](f.outvoted, 1, 0), choose[proto.Bytes](f.inBaseline, 0, 1), choose[proto.Bytes](f.certified, 0, 1), max(f.Bytes, -f.Bytes)}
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
