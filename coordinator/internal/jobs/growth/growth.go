// Package growth notices that a job has grown, although no watched file shows it. It has one rule: a run that
// contradicts earlier ones puts all results of its workload out of date. The leader stores that as an increase for each
// GPU model and driver, before it stores the run.
//
// Two runs are compared if they have the same parameters, chunk size and variables, apart from the allocator's, and if
// both came after the last increase. The later one contradicts the earlier one
//
//   - if it has larger weights, and the earlier one was at least as large and counted them in the same way; or
//   - if it belongs to a later sweep on the same GPU model and torch, and clearly has more tensors at the same size; or
//   - if it measures the same cell again, and takes more.
//
// A run at a new size cannot tell growth from a jump. So an old size runs first: the job's largest cell is recorded
// again, as the anchor. If that takes no more, a surprise at a new size is a jump. Only where no old size can run does
// a new one contradict the sweeps before its own, by clearly having more tensors than they had up to a larger size. Its
// own sweep is the one that it was issued for, even if others are submitted before it ends.
//
// A job that needs less contradicts nothing. The package is pure.
//
// Start reading at Detector.Check, then job.findContradiction and Detector.PutAnchorsFirst.
package growth

import (
	"cmp"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Detector compares each new run with the stored ones. What it remembers is derived from the views, and only saves
// work. The zero value is ready. It serves one goroutine.
type Detector struct {
	// view is the last one that it has read.
	view      registry.View
	workloads map[workloadKey]*workload
	jobs      map[registry.Key]*job
}

type workloadKey struct {
	origin proto.Origin
	name   string
}

// workload is all that one increase puts out of date.
type workload struct {
	workloadKey
	pools map[pool]bool
	jobs  map[jobKey]*job
}

type pool struct{ gpu, driver string }

type jobKey struct {
	params, programEnv string
	chunkSize          int
}

// Check returns the increases that must be stored before a result. There are none unless it contradicts earlier runs.
func (d *Detector) Check(v registry.View, result proto.Result) registry.Increases {
	record := v.Records.Get(registry.Key{Origin: result.Origin, Cell: result.CellID})
	if record == nil || record.Recheck != nil || !isAwaited(record, result) {
		return nil
	}
	d.follow(v)
	run := registry.Run{
		Task:    result.Task,
		Kind:    result.Kind,
		Outcome: result.Outcome,
		Stack:   result.Stack,
		Meters:  result.Evidence.Meters,
		Index:   v.AppliedIndex + 1,
	}
	s, tells := d.readRun(record, &run, record.Runs, uint64(result.Fence))
	if !tells {
		return nil
	}
	if found := s.job.findContradiction(s); found.bytes > 0 {
		return s.job.describeIncreases(s, found)
	}
	return nil
}

func isAwaited(r *registry.Record, result proto.Result) bool {
	return slices.ContainsFunc(r.Open, func(open registry.OpenTask) bool {
		return open.Task.ID == result.Task && open.Task.Fence == result.Fence
	})
}

// FindMissed returns the increases that the stored runs call for, and that are not stored. That happens only if a
// release before 0.12.0 has taken the runs in. Of a workload's increases it returns the last, which outdates all that
// the others would.
func FindMissed(v registry.View) (missed registry.Increases) {
	var d Detector
	last := map[*workload]registry.Increases{}
	for _, s := range d.readAll(v) {
		if found := s.job.findContradiction(s); found.bytes > 0 && s.counts {
			w := s.job.workload
			for _, earlier := range last[w] {
				found.bytes = max(found.bytes, earlier.Bytes)
			}
			last[w] = s.job.describeIncreases(s, found)
			for _, j := range w.jobs {
				j.forgetRuns()
			}
		}
		s.job.add(s)
	}
	for _, increases := range last {
		missed = append(missed, increases...)
	}
	slices.SortStableFunc(missed, func(a, b registry.Increase) int { return cmp.Compare(a.Index, b.Index) })
	return missed
}

// follow takes in the runs that were stored since the last view.
func (d *Detector) follow(v registry.View) {
	samples, canGoOn := d.readNew(v)
	if !canGoOn {
		samples = d.readAll(v)
	}
	for _, s := range samples {
		s.job.add(s)
	}
}

// readAll starts anew, and returns all stored runs, oldest first.
func (d *Detector) readAll(v registry.View) (samples []sample) {
	*d = Detector{view: v, workloads: map[workloadKey]*workload{}, jobs: map[registry.Key]*job{}}
	for _, record := range v.Records.All() {
		d.jobOf(record).noteSweeps(v, record.Sweeps)
		for _, earlier := range record.Earlier {
			samples = append(samples, d.readRuns(earlier, 0)...)
		}
		samples = append(samples, d.readRuns(record, 0)...)
	}
	sortSamples(samples)
	// A result that came back after a failed rerun is stored twice.
	return slices.CompactFunc(samples, func(a, b sample) bool { return a.index == b.index && a.task == b.task })
}

// readNew returns the runs that a view has more than the last one. It returns false if some runs have stopped counting.
func (d *Detector) readNew(v registry.View) (samples []sample, canGoOn bool) {
	last := d.view
	hasSameRuns := d.jobs != nil && v.Removed == last.Removed && v.Restored == last.Restored
	if !hasSameRuns || !v.Inventory.Increases.HasSameEvents(last.Inventory.Increases) {
		return nil, false
	}
	d.view = v
	for before, record := range v.Records.Since(last.Records) {
		wasWrong := before != nil && before.InForce().Wrong
		if record == nil || (record.InForce().Wrong && !wasWrong) {
			return nil, false
		}
		if before == nil || len(before.Sweeps) != len(record.Sweeps) {
			d.jobOf(record).noteSweeps(v, record.Sweeps)
		}
		if n := len(record.Earlier); n > 0 {
			samples = append(samples, d.readRuns(record.Earlier[n-1], last.AppliedIndex)...)
		}
		samples = append(samples, d.readRuns(record, last.AppliedIndex)...)
	}
	sortSamples(samples)
	return samples, true
}

func sortSamples(samples []sample) {
	slices.SortFunc(samples, func(a, b sample) int { return cmp.Compare(a.index, b.index) })
}

// readRuns returns those of a measurement that were stored after a raft index.
func (d *Detector) readRuns(r *registry.Record, after uint64) (samples []sample) {
	if r.Wrong || r.Recheck != nil {
		return nil
	}
	for i := range r.Runs {
		if r.Runs[i].Index <= after {
			continue
		}
		// A stored run does not say when it was issued, so it counts for the last sweep that had asked for its cell.
		if s, tells := d.readRun(r, &r.Runs[i], r.Runs[:i], r.Runs[i].Index); tells {
			samples = append(samples, s)
		}
	}
	return samples
}

func (d *Detector) jobOf(r *registry.Record) *job {
	if j := d.jobs[r.Key]; j != nil {
		return j
	}
	c := &r.Cell
	name := workloadKey{r.Key.Origin, c.Workload.Name}
	if d.workloads[name] == nil {
		d.workloads[name] = &workload{name, map[pool]bool{}, map[jobKey]*job{}}
	}
	w := d.workloads[name]
	w.pools[pool{c.GPU, c.Driver}] = true
	key := jobKey{facts.KeyOf(c.Workload.Params), facts.KeyOf(c.ProgramEnv()), c.ChunkSize}
	if w.jobs[key] == nil {
		w.jobs[key] = newJob(w)
	}
	d.jobs[r.Key] = w.jobs[key]
	return w.jobs[key]
}

// describeIncreases returns one for each GPU model and driver that has cells of the job's workload.
func (j *job) describeIncreases(s sample, found contradiction) (increases registry.Increases) {
	inOrder := func(a, b pool) int { return cmp.Or(cmp.Compare(a.gpu, b.gpu), cmp.Compare(a.driver, b.driver)) }
	for _, at := range slices.SortedFunc(maps.Keys(j.workload.pools), inOrder) {
		increases = append(increases, registry.Increase{
			Origin:   j.workload.origin,
			GPU:      at.gpu,
			Driver:   at.driver,
			Workload: j.workload.name,
			Index:    s.index,
			Bytes:    found.bytes,
			Largest:  found.than,
			Run:      registry.GrownRun{Task: s.task, SeqLen: s.SeqLen, Batch: s.Batch, Sweep: j.sweepAt(s.index).id},
		})
	}
	return increases
}
