package plan

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Queue is the part of an Agenda that one sweep waits for. Each job comes with an estimate of how many events of
// recordings it holds in memory.
type Queue struct {
	// Sweep is empty for the work that no sweep waits for.
	Sweep   proto.MatrixID
	Predict iter.Seq2[Replay, int64]
	Build   iter.Seq2[Build, int64]
	Fit     iter.Seq2[Fit, int64]
	// Due counts those jobs. Ahead includes the replays and fits that will be due later, and counts the fits of
	// groups that differ only in driver or card as one.
	Due, Ahead proto.Backlog
}

// BySweep returns the agenda's replays, builds and fits by sweep, and how many there are. A job that several sweeps
// wait for is in the queue of each.
func (a Agenda) BySweep() (queues []Queue, total proto.Backlog) {
	p := a.planner
	if p == nil {
		all := Queue{Predict: withoutEvents(a.Predict), Build: withoutEvents(a.Build), Fit: withoutEvents(a.Fit)}
		return []Queue{all}, total
	}
	builds := p.listBuilds()
	fits := p.listFits()
	ids := slices.Collect(maps.Keys(p.waiting.sweeps))
	ids = slices.AppendSeq(ids, maps.Keys(builds))
	ids = slices.AppendSeq(ids, maps.Keys(fits))
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		queues = append(queues, p.newQueue(id, builds[id], fits[id]))
	}
	total = proto.Backlog{Replays: p.replaying.len(), MemoryModels: p.building.len() + len(p.early)}
	for g := range p.fits.due.all {
		if g.fit.Inputs != "" {
			total.Fits++
		}
	}
	return queues, total
}

func withoutEvents[T any](jobs iter.Seq[T]) iter.Seq2[T, int64] {
	return func(yield func(T, int64) bool) {
		if jobs != nil {
			jobs(func(job T) bool { return yield(job, 0) })
		}
	}
}

// waiting keeps track of what each sweep's unfinished cells need, with work that goes by the change.
type waiting struct {
	view   registry.View
	sweeps map[proto.MatrixID]*sweepCells
	// settings caches settingsOf, and fitSweeps the sweeps of the groups that are due.
	settings  map[*cohort]string
	fitSweeps map[*group][]proto.MatrixID
}

// sweepCells are the unfinished cells of a sweep.
type sweepCells struct {
	replaying ordered[*memo]
	// unpredicted is how many will be replayed, now or later.
	unpredicted int
	families    multiset[*family]
	settings    multiset[string]
}

// counted is how a cell is counted in waiting.
type counted struct {
	sweeps                           []proto.MatrixID
	replays, unpredicted, getsFitted bool
}

// see counts a cell anew, after its step was decided.
func (w *waiting) see(m *memo) {
	w.count(m, -1)
	rec := m.record
	m.counted = counted{replays: m.step.replay != nil, getsFitted: rec.Recheck == nil}
	if m.counted.replays || rec.Settled == nil {
		m.counted.sweeps = w.findSweeps(rec)
	}
	willPredict := rec.Prediction == nil && rec.Search.Strategy != proto.StrategyBisect && rec.Recheck == nil
	m.counted.unpredicted = m.counted.replays || willPredict
	w.count(m, 1)
}

// count adds a cell (1) or takes it out (-1).
func (w *waiting) count(m *memo, by int) {
	for _, id := range m.counted.sweeps {
		if w.sweeps[id] == nil {
			w.sweeps[id] = &sweepCells{replaying: newOrdered(byKey)}
		}
		cells := w.sweeps[id]
		if m.counted.replays {
			cells.replaying.keep(m, by > 0)
		}
		if m.counted.unpredicted {
			cells.unpredicted += by
		}
		if m.counted.getsFitted {
			cells.settings.add(w.settingsOf(m.cohort), by)
		}
		cells.families.add(m.point.family, by)
		if len(cells.families) == 0 {
			delete(w.sweeps, id)
		}
	}
}

// findSweeps returns the sweeps that want a record's result, or the empty id if none does.
func (w *waiting) findSweeps(rec *registry.Record) (ids []proto.MatrixID) {
	if rec.IsCheck() {
		return []proto.MatrixID{rec.Check.Sweep}
	}
	for _, id := range rec.Sweeps {
		sweep := w.view.Sweeps[id]
		if sweep == nil || sweep.Cancelled {
			continue
		}
		if len(rec.Earlier) == 0 || w.view.RecordOf(sweep, rec.Key.Cell).Replaced == 0 {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 {
		return []proto.MatrixID{""}
	}
	return ids
}

// settingsOf returns a text that is the same for cohorts whose fits need the same replays.
func (w *waiting) settingsOf(c *cohort) string {
	if w.settings[c] == "" {
		cell := c.example.Cell
		w.settings[c] = fmt.Sprint(cell.Workload.Name, cell.Workload.Params, cell.ChunkSize, cell.Env)
	}
	return w.settings[c]
}

// listBuilds returns the models that are due, by the sweeps that have unfinished cells in their families. If none
// has, the sweeps of the largest recording stand in.
func (p *Planner) listBuilds() map[proto.MatrixID][]*Build {
	builds := map[proto.MatrixID][]*Build{}
	for f := range p.building.all {
		var ids []proto.MatrixID
		for id, cells := range p.waiting.sweeps {
			if cells.families[f] > 0 {
				ids = append(ids, id)
			}
		}
		if len(ids) == 0 && f.recorded.len() > 0 {
			ids = p.waiting.findSweeps(f.recorded.last().donor.record)
		}
		if len(ids) == 0 {
			ids = []proto.MatrixID{""}
		}
		for _, id := range ids {
			builds[id] = append(builds[id], f.build)
		}
	}
	for _, early := range p.early {
		builds[early.sweep] = append(builds[early.sweep], early.build)
	}
	return builds
}

// listFits returns the groups that are due, by the newest sweep of each of their cells.
func (p *Planner) listFits() map[proto.MatrixID][]*group {
	fits := map[proto.MatrixID][]*group{}
	known := p.waiting.fitSweeps
	p.waiting.fitSweeps = map[*group][]proto.MatrixID{}
	for g := range p.fits.due.all {
		ids := known[g]
		if ids == nil {
			for _, rec := range g.fit.Records {
				sweeps := p.waiting.findSweeps(rec)
				ids = append(ids, sweeps[len(sweeps)-1])
			}
			slices.Sort(ids)
			ids = slices.Compact(ids)
		}
		p.waiting.fitSweeps[g] = ids
		for _, id := range ids {
			fits[id] = append(fits[id], g)
		}
	}
	return fits
}

func (p *Planner) newQueue(id proto.MatrixID, builds []*Build, fits []*group) Queue {
	q := Queue{Sweep: id, Predict: withoutEvents[Replay](nil), Build: eachBuild(builds), Fit: p.eachReadyFit(fits)}
	q.Due.MemoryModels = len(builds)
	q.Ahead.MemoryModels = len(builds)
	var later multiset[string]
	cells := p.waiting.sweeps[id]
	if cells != nil {
		q.Predict = eachReplay(cells.replaying)
		q.Due.Replays = cells.replaying.len()
		q.Ahead.Replays = cells.unpredicted
		later = cells.settings
	}
	onlyNow := map[string]bool{}
	for _, g := range fits {
		if g.fit.Inputs == "" { // too few cells for a formula, so the group stays due and costs nothing
			continue
		}
		q.Due.Fits++
		settings := p.waiting.settingsOf(g.cohort)
		if later[settings] == 0 {
			onlyNow[settings] = true
		}
	}
	q.Ahead.Fits = len(later) + len(onlyNow)
	return q
}

func eachReplay(cells ordered[*memo]) iter.Seq2[Replay, int64] {
	return func(yield func(Replay, int64) bool) {
		cells.all(func(m *memo) bool {
			r := *m.step.replay
			events := cmp.Or(r.Trace.Events, m.estimateEvents())
			if r.Lesson.Number > 0 || r.Check != "" || r.Against != "" { // it is compared with another run
				events += m.estimateEvents()
			}
			return yield(r, events)
		})
	}
}

func eachBuild(builds []*Build) iter.Seq2[Build, int64] {
	return func(yield func(Build, int64) bool) {
		for _, build := range builds {
			var events int64
			for _, in := range build.Inputs {
				events += in.Trace.Events
			}
			if !yield(*build, events) {
				return
			}
		}
	}
}

// eachReadyFit gives the fits that wait for no memory model, with the events of their largest replay.
func (p *Planner) eachReadyFit(groups []*group) iter.Seq2[Fit, int64] {
	return func(yield func(Fit, int64) bool) {
		for _, g := range groups {
			if p.waitsForModel(g) {
				continue
			}
			longest := g.fit.Records[len(g.fit.Records)-1]
			if !yield(g.job(), p.cells[longest.Key].estimateEvents()) {
				return
			}
		}
	}
}

// estimateEvents guesses the events of a cell's run from its family's largest recording. With chunks, they grow
// with the input.
func (m *memo) estimateEvents() int64 {
	f := m.point.family
	if f.recorded.len() == 0 {
		return 0
	}
	largest := f.recorded.last()
	events := largest.donor.traits.trace.Events
	if f.chunkSize == 0 {
		return events
	}
	rows := func(c *proto.Cell) int64 { return int64(c.SeqLen) * int64(c.Batch) }
	return max(events, events*rows(m.point.cell)/max(1, rows(largest.cell)))
}
