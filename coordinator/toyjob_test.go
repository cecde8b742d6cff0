package coordinator

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// toyWorkload is a user's own job. Unlike ESMFold, it has no built-in memory model to hide a fault behind.
const toyWorkload = "myjob:run"

// toyJob stands for that job on every GPU of a rig. Its fields may change at any time, and no file shows that.
type toyJob struct {
	weights proto.Bytes
	// noise, if set, gives the amount that a run holds besides.
	noise func() proto.Bytes
	// kernels, if set, gives what a run of a length holds outside the allocator, besides the CUDA context.
	kernels func(length int) proto.Bytes
	// spoil, if set, changes a result as an agent in trouble would report it.
	spoil func(proto.Task, *proto.Result)
	// runs are all that it has made.
	runs []*toyRun
}

// toyRun is one run, as the job itself knows it.
type toyRun struct {
	proto.Task
	outcome proto.Outcome
	// weights include the noise. tensors and reserved are the peaks that it reported, or 0.
	weights, tensors, reserved proto.Bytes
}

// allocations returns those of one run: the weights, and two layers whose tensors fragment the cache.
func (j *toyJob) allocations(cell proto.Cell, noise proto.Bytes) (events []allocator.Event) {
	var nextAddress uint64
	allocate := func(size int) allocator.Event {
		nextAddress++
		event := allocator.Event{Action: allocator.Alloc, Addr: nextAddress, Size: int64(size)}
		events = append(events, event)
		return event
	}
	free := func(event allocator.Event) {
		for _, event.Action = range []allocator.Action{allocator.FreeRequested, allocator.FreeCompleted} {
			events = append(events, event)
		}
	}
	tokens := cell.SeqLen * cell.Batch
	allocate(int(j.weights + noise))
	for range 2 {
		scores := allocate(tokens * cell.SeqLen << 13)
		hidden := allocate(tokens << 19)
		free(scores)
		wide := allocate(tokens << 21)
		free(hidden)
		allocate(tokens << 17)
		free(wide)
	}
	return events
}

// runToy fills in the result of a task of the toy job.
func (r *rig) runToy(g *rigGPU, task proto.Task, result proto.Result) proto.Result {
	job := r.toy
	var noise proto.Bytes
	if job.noise != nil {
		noise = job.noise()
	}
	baseline := g.Baseline()
	outside := baseline.Context
	if job.kernels != nil {
		outside += job.kernels(task.Cell.SeqLen)
	}
	program, err := allocator.Compile(job.allocations(task.Cell, noise))
	r.must(err)
	settings, err := allocator.SettingsFromEnv(task.Cell.AllocatorEnv())
	r.must(err)
	var events []allocator.Event
	run := program.Replay(settings, allocator.ReplayOptions{
		Limit:   allocator.Limit{Cap: int64(task.Quota), Device: int64(baseline.Usable - outside)},
		Observe: func(event allocator.Event) { events = append(events, event) },
	})

	result.Evidence.Seconds = 1
	result.Evidence.Meters = proto.Meters{
		PeakAllocated:    new(proto.Bytes(run.PeakAllocated)),
		PeakReserved:     new(proto.Bytes(run.PeakReserved)),
		ProcessPeak:      new(proto.Bytes(run.PeakReserved) + outside),
		Context:          &baseline.Context,
		BaselineContext:  baseline.Context,
		DeviceTotal:      &baseline.Usable,
		DeviceFreeBefore: &baseline.Usable,
	}
	switch {
	case run.OOM && task.Quota == 0:
		result.Outcome = proto.OutcomeOOMDevice
	case run.OOM:
		result.Outcome = proto.OutcomeOOMQuota
	}
	if task.Keeps(result.Outcome, result.Evidence.Meters) {
		digest := trace.DigestOf(fmt.Append(nil, events))
		r.memory.events[digest] = events
		result.Evidence.Trace = &proto.TraceRef{Digest: digest, Size: 1, Events: int64(len(events))}
	}
	if job.spoil != nil {
		job.spoil(task, &result)
	}
	reported := result.Evidence.Meters
	job.runs = append(job.runs, &toyRun{
		Task:     task,
		outcome:  result.Outcome,
		weights:  job.weights + noise,
		tensors:  *cmp.Or(reported.PeakAllocated, new(proto.Bytes)),
		reserved: *cmp.Or(reported.PeakReserved, new(proto.Bytes)),
	})
	return result
}

// tensorsAt returns the peak of the job's tensors at a size, if it had some weights.
func tensorsAt(size facts.Size, weights proto.Bytes) (peak proto.Bytes) {
	var live proto.Bytes
	job := toyJob{weights: weights}
	for _, event := range job.allocations(proto.Cell{SeqLen: size.SeqLen, Batch: size.Batch}, 0) {
		if event.Action == allocator.Alloc {
			live += proto.Bytes(event.Size)
		} else if event.Action == allocator.FreeCompleted {
			live -= proto.Bytes(event.Size)
		}
		peak = max(peak, live)
	}
	return peak
}

// crash is a job that dies before it has shown anything.
func crash(_ proto.Task, result *proto.Result) {
	result.Outcome = proto.OutcomeCrash
	result.Evidence = proto.Evidence{Seconds: 1}
}

// lackRoom is a run that gets to its end under WSL2, but leaves too little of the card free.
func lackRoom(task proto.Task, result *proto.Result) {
	result.Outcome = proto.OutcomeCrowded
	if task.Attempt >= 2 {
		result.Outcome = proto.OutcomeUnsupported
	}
	result.Evidence.Trace = nil
}

// refuseOnce is a job that is refused memory outside the allocator once, and crashes from then on.
func refuseOnce(task proto.Task, result *proto.Result) {
	crash(task, result)
	if task.Attempt == 1 {
		result.Outcome = proto.OutcomeOOMOutside
	}
}

// newToyRig returns a fleet with the toy job, and one GPU for each driver.
func newToyRig(t testing.TB, drivers ...string) *rig {
	r := newRig(t, newCardMemory(), drivers...)
	r.toy = &toyJob{weights: 600 * proto.MiB}
	return r
}

// toyMatrix is a sweep of the toy job.
type toyMatrix struct {
	name, axes, search string
	// more has further lines.
	more             string
	remeasure, again bool
}

func (r *rig) submitToy(m toyMatrix) proto.MatrixID {
	r.t.Helper()
	const form = "apiVersion: oomfleet/v1\nname: %s\nworkload: {name: %q}\n" +
		"search: {%s}\naxes: {%s, driver: installed}\n%s"
	reply, err := r.c.Submit(r.t.Context(), SubmitRequest{
		Source:    fmt.Sprintf(form, m.name, toyWorkload, m.search, m.axes, m.more),
		Origin:    proto.OriginSimulated,
		Remeasure: m.remeasure,
		Again:     m.again,
	})
	r.must(err)
	return reply.Matrix.ID
}

// sweepToy submits a matrix, and runs it.
func (r *rig) sweepToy(m toyMatrix) proto.MatrixID {
	r.t.Helper()
	id := r.submitToy(m)
	r.settle()
	return id
}
