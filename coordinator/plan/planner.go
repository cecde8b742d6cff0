package plan

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Planner is Next for a caller that asks after every change. Its work goes by the
// change and not by the sweep: it decides again for the records that are other ones
// than in the last view, and for those whose place in their family has moved by that.
// What it remembers is derived from the views alone, so a Planner that has seen
// anything before, and one that has seen nothing, give the same actions. The zero
// value is ready. One goroutine at a time may use it.
type Planner struct {
	// records and programs are those of the last view.
	records  registry.Records
	programs map[registry.FamilyKey]*registry.Program
	cells    map[registry.Key]*memo
	families map[registry.FamilyKey]*family
	// What the view at hand has changed, until it is dealt with.
	undecided  pending[*memo]
	unarranged pending[*family]
	// acting are the cells that want a run or their settlement.
	acting, replaying ordered[*memo]
	// unlike are the check runs that test another job than they were ordered for.
	unlike   ordered[*memo]
	building ordered[*family]
	early    []earlyBuild
	fits     Groups
	repeats  repeats
	waiting  waiting
	samples  samples
}

// memo is what is known of a cell.
type memo struct {
	key    registry.Key
	record *registry.Record
	point  *point
	cohort *cohort
	// settings are the cell's allocator settings as text.
	settings string
	traits   traits
	place    place
	// step is what record and place come to.
	step    step
	counted counted
}

func byKey(a, b *memo) int { return a.key.Compare(b.key) }

// Next says all that is to do in this view; see the function Next.
func (p *Planner) Next(v registry.View) Actions {
	a := p.Plan(v)
	return Actions{
		Issue:   a.Issue,
		Settle:  a.Settle,
		Predict: slices.Collect(a.Predict),
		Build:   slices.Collect(a.Build),
		Fit:     slices.Collect(a.Fit),
		Discard: a.Discard,
	}
}

// Plan says the same as Next, without a list of the jobs that are outstanding.
func (p *Planner) Plan(v registry.View) (a Agenda) {
	if p.cells == nil || !p.fits.increases.HasSameEvents(v.Inventory.Increases) || !p.seeRecords(v) {
		p.reset(v.Inventory.Increases)
		p.seeRecords(v)
	}
	p.seeLending()
	p.waiting.view = v
	p.seePrograms(v.Programs)
	p.samples.forgetRemoved(v.Sweeps)
	p.fits.update(v)
	p.repeats.update(v.Sweeps, p.cells)
	a.Examined += p.arrangeFamilies()
	for m := range p.undecided.take() {
		a.Examined++
		at := m.place
		at.sampled = p.samples.includes(v.Sweeps, m.record)
		at.record = at.record || !m.cohort.outdated.mayLend(m.record)
		m.step = decide(m.record, at)
		p.acting.keep(m, len(m.step.wants) > 0 || m.step.settle != nil)
		p.replaying.keep(m, m.step.replay != nil)
		p.unlike.keep(m, m.record.TestsAnotherJob())
		p.repeats.see(m)
		p.waiting.see(m)
	}
	for m := range p.acting.all {
		a.add(m.record, m.step, v.AppliedIndex)
	}
	p.putEndsFirst(a.Issue)
	p.sortRechecks(a.Issue)
	a.Issue = append(a.Issue, p.repeats.requests()...)
	a.Predict = each(p.replaying, func(m *memo) Replay { return *m.step.replay })
	p.planEarlyBuilds()
	a.Build = p.eachDueBuild
	a.Fit = p.eachFit
	a.Discard = p.listDiscards()
	a.planner = p
	a.NeedsTraces = p.replaying.len()+p.building.len()+len(p.early) > 0
	return a
}

// eachFit gives the fits that are due, and wait for no memory model.
func (p *Planner) eachFit(yield func(Fit) bool) {
	p.fits.due.all(func(g *group) bool { return p.waitsForModel(g) || yield(g.job()) })
}

func (p *Planner) reset(increases registry.Increases) {
	*p = Planner{cells: make(map[registry.Key]*memo), families: make(map[registry.FamilyKey]*family),
		acting: newOrdered(byKey), replaying: newOrdered(byKey), building: newOrdered(func(a, b *family) int { return a.key.Compare(b.key) }),
		repeats: repeats{wanted: newOrdered(byCell)}}
	p.unlike = newOrdered(byKey)
	p.fits.reset(increases)
	p.samples = samples{}
	p.waiting = waiting{sweeps: map[proto.MatrixID]*sweepCells{}, settings: map[*cohort]string{}}
}

// seeRecords takes what has changed. It gives up, with false, where a record is gone:
// it was retracted, or a backup has replaced the registry.
func (p *Planner) seeRecords(v registry.View) bool {
	for before, rec := range v.Records.Since(p.records) {
		if rec == nil {
			return false
		}
		m := p.cells[rec.Key]
		if before == nil {
			m = p.join(rec)
		}
		m.record = rec
		p.fits.see(v, m.cohort, before, rec)
		p.undecided.add(m)
		if next := traitsOf(rec); before == nil || next != m.traits {
			p.countRecording(m, -1)
			m.traits = next
			p.countRecording(m, 1)
			m.point.family.changed.add(m.point)
			p.unarranged.add(m.point.family)
		}
	}
	p.records = v.Records
	return true
}

// seeLending has all cells decided again if a family has got its first outdated record, or has lost its last.
func (p *Planner) seeLending() {
	if !p.fits.hasLendingChanged {
		return
	}
	p.fits.hasLendingChanged = false
	for _, m := range p.cells {
		p.undecided.add(m)
	}
}

func (p *Planner) seePrograms(programs map[registry.FamilyKey]*registry.Program) {
	if registry.Same(p.programs, programs) {
		return
	}
	p.programs = programs
	for key, f := range p.families {
		if f.stored != programs[key] {
			f.stored = programs[key]
			p.unarranged.add(f)
		}
	}
}

// join remembers a new record and puts it into its family.
func (p *Planner) join(rec *registry.Record) *memo {
	m := &memo{key: rec.Key, settings: proto.EnvString(rec.Cell.AllocatorEnv()), cohort: p.fits.cohortOf(rec)}
	p.cells[rec.Key] = m
	p.familyOf(rec.Key.Origin, rec.Cell).join(m, rec.Cell)
	return m
}

// familyOf returns the one that a cell is planned with, which it adds if need be.
func (p *Planner) familyOf(origin proto.Origin, c proto.Cell) *family {
	key, also := familyKeysOf(origin, c)
	if p.families[key] == nil {
		f := newFamily(key, c.ChunkSize, p.programs[key])
		f.also = also
		f.estimated = mayEstimate(c.Workload)
		p.families[key] = f
	}
	return p.families[key]
}
