package inventory

import (
	"cmp"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// cellReadings are what some GPUs showed of one cell at one boundary.
type cellReadings struct {
	record   *registry.Record
	readings []reading
	// certified is the reading of the run that certified the cell, or nil.
	certified *reading
	// varies says that the cell's boundary may vary from run to run.
	varies bool
	// noise is by how much its job's tensors are known to vary.
	noise proto.Bytes
}

// compareCells compares the context and the boundary of each cell that some GPUs with one torch ran, first among them
// and then with the run that certified it.
func compareCells(v registry.View, members []*Verdict) {
	cells := collectReadings(v, members)
	for _, cell := range cells {
		cell.compareWithEachOther(v.Inventory, len(members))
	}
	odd := map[proto.AgentID]bool{}
	for _, m := range members {
		m.dropUnconfirmed()
		odd[m.gpu.ID] = slices.ContainsFunc(m.findings, func(f finding) bool {
			return f.Reading != proto.ReadingOccupied
		})
	}
	for _, cell := range cells {
		if cell.certified == nil {
			continue
		}
		// What an odd GPU certified is not held against the others. Yet it may be the last that an update has not
		// reached, unless the others already needed more when they ran the cell.
		certifierIsOdd := odd[cell.certified.agent]
		if certifierIsOdd && cell.othersRanWithMore() {
			continue
		}
		for _, r := range cell.readings {
			cell.compareWithCertified(r, certifierIsOdd)
		}
	}
}

// collectReadings returns the readings that can be compared, in a fixed order.
func collectReadings(v registry.View, members []*Verdict) (cells []*cellReadings) {
	type key struct {
		cell     proto.CellID
		boundary proto.Bytes
	}
	byKey := map[key]*cellReadings{}
	varying := map[proto.CellID]bool{}
	for _, m := range members {
		if m.readings == nil {
			continue
		}
		for _, c := range m.readings.Cells {
			r, varies := readCell(m, c)
			if r == nil {
				continue
			}
			record := v.Records.Get(registry.Key{Origin: m.gpu.Origin, Cell: c.ID})
			certified := readCertified(record)
			if certified != nil {
				r.moveTo(*certified)
				r.allowForNoise(c.Noise, *certified)
			}
			at := key{c.ID, r.boundary}
			byKey[at] = cmp.Or(byKey[at], &cellReadings{record: record, certified: certified})
			byKey[at].readings = append(byKey[at].readings, *r)
			byKey[at].noise = max(byKey[at].noise, c.Noise)
			varying[c.ID] = varying[c.ID] || varies
		}
	}
	inOrder := func(a, b key) int { return cmp.Or(cmp.Compare(a.cell, b.cell), cmp.Compare(a.boundary, b.boundary)) }
	for _, at := range slices.SortedFunc(maps.Keys(byKey), inOrder) {
		byKey[at].varies = varying[at.cell]
		cells = append(cells, byKey[at])
	}
	return cells
}

// othersRanWithMore reports whether a run of the cell had a larger context or more tensors than the certifying one.
func (c *cellReadings) othersRanWithMore() bool {
	return slices.ContainsFunc(c.record.InForce().Runs, func(run registry.Run) bool {
		m := readMeters(run.Meters)
		tookMore := m.Context > c.certified.context+tolerance || m.Allocated > c.certified.allocated+tolerance
		return run.Outcome.Verdict() == proto.VerdictPass && tookMore
	})
}

// listVoters returns the readings, followed by the certifying run if that adds a GPU to them. The only GPU of a model
// and driver is what jobs get, so the run of another has no vote against it.
func (c *cellReadings) listVoters(gpus int) []reading {
	voters := slices.Clone(c.readings)
	if c.certified != nil && gpus > 1 {
		sameTorch := slices.ContainsFunc(voters, func(r reading) bool { return r.torch == c.certified.torch })
		hasVoted := slices.ContainsFunc(voters, func(r reading) bool { return r.agent == c.certified.agent })
		if sameTorch && !hasVoted {
			voters = append(voters, *c.certified)
		}
	}
	if slices.ContainsFunc(voters, func(r reading) bool { return r.context > 0 && r.baseline == 0 }) {
		return voters
	}
	// compareContexts has compared the baselines, which leaves what came after the first tensor.
	for i, r := range voters {
		if r.context > 0 {
			voters[i].context = max(1, r.context-r.baseline) // 0 would mean that no run passed
		}
	}
	return voters
}

// cellPolls say what is normal for one cell.
type cellPolls struct {
	context, allocated, shift poll
	// torch is the version that most of the normal runs had.
	torch string
}

func pollCell(voters []reading, inventory registry.Inventory, noise proto.Bytes) *cellPolls {
	polls := &cellPolls{context: poll{within: tolerance}, allocated: poll{within: toleranceWith(noise)}}
	for _, r := range voters {
		gpu := inventory.GPUs[r.agent]
		if r.context > 0 {
			polls.context.vote(r.context, gpu)
		}
		if r.allocated > 0 {
			polls.allocated.vote(r.allocated, gpu)
		}
		polls.shift.vote(r.shift, gpu)
	}
	polls.context.count()
	polls.allocated.count()
	polls.shift.count()
	torches := map[string]int{}
	for _, r := range voters {
		if !polls.shift.differs(r.shift) && !disagree(r.context, polls.context.normal) {
			torches[r.torch]++
		}
	}
	polls.torch = commonest(torches)
	return polls
}

// compareWithEachOther finds the GPUs whose readings differ from the normal ones. gpus counts those with their torch.
func (c *cellReadings) compareWithEachOther(inventory registry.Inventory, gpus int) {
	voters := c.listVoters(gpus)
	polls := pollCell(voters, inventory, c.noise)
	for _, r := range voters[:len(c.readings)] {
		r.of.peers = max(r.of.peers, len(voters)-1)
		f := finding{comparison: comparison{workload: r.workload}, torch: r.torch, normalTorch: polls.torch}
		polls.judgeContext(r, f)
		polls.judgeBoundary(r, f, c)
	}
}

func (p *cellPolls) judgeContext(r reading, f finding) {
	switch {
	case disagree(r.context, p.context.normal):
		f.outvoted = p.context.outvotes(r.context, r.of.gpu)
		r.addContext(f, p.context.normal)
	case r.context > 0 && p.context.isConfirmed():
		r.of.agree(proto.ReadingContext, f.comparison)
	}
}

func (p *cellPolls) judgeBoundary(r reading, f finding, cell *cellReadings) {
	isNoise := isWithinNoise(r.allocated, p.allocated.normal, cell.noise)
	switch {
	case p.shift.differs(r.shift) && !isNoise:
		f.outvoted = p.shift.outvotes(r.shift, r.of.gpu)
		r.addBoundary(f, r.shift > p.shift.normal, p.allocated.normal, cell.varies)
	case r.shift != 0 && disagree(r.allocated, p.allocated.normal) && !isNoise:
		// All are off the certified boundary, but not equally far.
		f.outvoted = p.allocated.outvotes(r.allocated, r.of.gpu)
		r.addBoundary(f, r.allocated > p.allocated.normal, p.allocated.normal, cell.varies)
	case p.shift.isConfirmed():
		r.of.agree(proto.ReadingBoundary, f.comparison)
	}
}

// desktopSwing is by how much a desktop's use of a card may grow over time without a remark.
const desktopSwing = proto.GiB

// compareWithCertified finds out whether the fleet's answers still hold for a GPU, even if it agrees with the others.
func (c *cellReadings) compareWithCertified(r reading, certifierIsOdd bool) {
	certified := c.certified
	if r.index < certified.index {
		return
	}
	f := finding{
		comparison: comparison{workload: r.workload, certified: true},
		than:       certified,
		onlyGrowth: certifierIsOdd,
	}
	if disagree(r.total, certified.total) && !certifierIsOdd {
		r.of.add(proto.ReadingUsable, r.total-certified.total, f)
	}
	if more := r.occupied - certified.occupied; more > desktopSwing {
		r.of.add(proto.ReadingOccupied, more, f)
	}
	if r.torch != certified.torch { // it may need more, since the formulas of that version are separate
		return
	}
	if disagree(r.context, certified.context) && r.context > certified.context {
		larger := f
		larger.inBaseline = r.baselineExplainsGrowth(*certified)
		r.addContext(larger, certified.context)
	} else if r.context > 0 && certified.context > 0 {
		r.of.agree(proto.ReadingContext, f.comparison)
	}
	if r.shift > 0 {
		r.addBoundary(f, true, certified.allocated, c.varies)
	} else {
		r.of.agree(proto.ReadingBoundary, f.comparison)
	}
}

// baselineExplainsGrowth reports whether a context is larger than an earlier one only before the first tensor.
func (r reading) baselineExplainsGrowth(earlier reading) bool {
	if r.baseline == 0 || earlier.baseline == 0 {
		return false
	}
	return r.context-r.baseline <= earlier.context-earlier.baseline+tolerance
}
