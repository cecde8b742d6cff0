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

// toyModel decides what the job allocates.
type toyModel struct {
	weights proto.Bytes
	// buffers are held for each position of the input, like a causal mask. They count as weights.
	buffers proto.Bytes
	// activations are held for each token, besides those of the two layers.
	activations proto.Bytes
	// hump is held up to the length humpEnd, as by an algorithm that is only used for short inputs.
	hump proto.Bytes
	// jump is one more way in which its memory jumps.
	jump toyJump
	// shape, if set, takes the place of the plain way from a size to its tensors.
	shape toyShape
}

// toyShape is what a job does with its input besides running the layers on it.
type toyShape interface {
	// reshape returns the size that the layers run at, and the bytes of one more tensor.
	reshape(facts.Size) (facts.Size, proto.Bytes)
}

const (
	humpEnd = 32
	// modeExtra is what the job holds more with modeEnv, and workspace what it holds more under newTorch.
	modeExtra = 160 * proto.MiB
	workspace = 96 * proto.MiB
)

// toyJob stands for that job on every GPU of a rig. Its fields may change at any time, and no file shows that.
type toyJob struct {
	toyModel
	// countWeights, if set, adds the weights to the meters of a recording.
	countWeights func(*proto.Meters, proto.Bytes)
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
func (m toyModel) allocations(cell proto.Cell, noise proto.Bytes) (events []allocator.Event) {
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
	extras := m.listExtras(cell)
	if m.shape != nil {
		padded, more := m.shape.reshape(facts.Size{SeqLen: cell.SeqLen, Batch: cell.Batch})
		cell.SeqLen = padded.SeqLen
		cell.Batch = padded.Batch
		extras = append(extras, more)
	}
	tokens := cell.SeqLen * cell.Batch
	allocate(int(m.weights + noise))
	for _, size := range extras {
		if size > 0 {
			allocate(int(size))
		}
	}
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

// listExtras returns what a run holds from start to end, besides the weights. The cell must name its torch.
func (m toyModel) listExtras(cell proto.Cell) []proto.Bytes {
	extras := []proto.Bytes{m.buffers * proto.Bytes(cell.SeqLen), m.activations * proto.Bytes(cell.SeqLen*cell.Batch)}
	if cell.SeqLen <= humpEnd {
		extras = append(extras, m.hump)
	}
	extras = append(extras, m.jump.bytesAt(cell.SeqLen, cell.Batch))
	if cell.Env["MODE"] != "" {
		extras = append(extras, modeExtra)
	}
	if cell.Torch == newTorch {
		extras = append(extras, workspace)
	}
	return extras
}

// weightsAt returns what a meter would count as weights.
func (m toyModel) weightsAt(length int) proto.Bytes {
	return m.weights + m.buffers*proto.Bytes(length)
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
	cell := task.Cell
	cell.Torch = g.Torch()
	program, err := allocator.Compile(job.allocations(cell, noise))
	r.must(err)
	settings, err := allocator.SettingsFromEnv(task.Cell.AllocatorEnv())
	r.must(err)
	limit := allocator.Limit{Cap: int64(task.Quota), Device: int64(baseline.Usable - outside)}
	if cell.QuotaKind != proto.QuotaAllocator && task.Quota > 0 {
		limit = allocator.Limit{Device: int64(max(1, task.Quota-outside))}
	}
	var events []allocator.Event
	run := program.Replay(settings, allocator.ReplayOptions{
		Limit:   limit,
		Observe: func(event allocator.Event) { events = append(events, event) },
	})

	result.Evidence.Seconds = 1
	result.Evidence.Meters = proto.Meters{
		PeakAllocated:    new(proto.Bytes(run.PeakAllocated)),
		PeakReserved:     new(proto.Bytes(run.PeakReserved)),
		NumOOMs:          new(int64(run.OOMs)),
		ProcessPeak:      new(proto.Bytes(run.PeakReserved) + outside),
		Context:          &baseline.Context,
		BaselineContext:  baseline.Context,
		DeviceTotal:      &baseline.Usable,
		DeviceFreeBefore: &baseline.Usable,
	}
	if job.countWeights != nil && task.Kind == proto.TaskRecord && !run.OOM {
		job.countWeights(&result.Evidence.Meters, job.weightsAt(cell.SeqLen))
	}
	switch {
	case run.OOM && task.Quota == 0:
		result.Outcome = proto.OutcomeOOMDevice
	case run.OOM:
		result.Outcome = proto.OutcomeOOMQuota
	}
	if task.Keeps(result.Outcome, result.Evidence.Meters) {
		// A real trace names its cell too.
		digest := trace.DigestOf(fmt.Append(nil, cell.SeqLen, cell.Batch, cell.GPU, cell.Driver, events))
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
func tensorsAt(size facts.Size, weights proto.Bytes) proto.Bytes {
	return toyModel{weights: weights}.tensorsIn(proto.Cell{SeqLen: size.SeqLen, Batch: size.Batch})
}

// tensorsIn returns the peak of the tensors in a run without noise.
func (m toyModel) tensorsIn(cell proto.Cell) (peak proto.Bytes) {
	var live proto.Bytes
	for _, event := range m.allocations(cell, 0) {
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
	r.toy = &toyJob{toyModel: toyModel{weights: 600 * proto.MiB}}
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
