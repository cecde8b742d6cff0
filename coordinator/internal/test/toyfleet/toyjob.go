package toyfleet

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// Workload is a user's own job. Unlike ESMFold, it has no built-in memory model to hide a fault behind.
const Workload = "myjob:run"

// Model decides what the job allocates.
type Model struct {
	Weights proto.Bytes
	// Buffers are held for each position of the input, like a causal mask. They count as weights.
	Buffers proto.Bytes
	// Activations are held for each token, besides those of the two layers.
	Activations proto.Bytes
	// DriverActivations are held for each token too, but only under NextDriver.
	DriverActivations proto.Bytes
	// Hump is held up to the length HumpEnd, as by an algorithm that is only used for short inputs.
	Hump proto.Bytes
	// Jump is one more way in which its memory jumps.
	Jump Jump
	// Shape, if set, takes the place of the plain way from a size to its tensors.
	Shape Shape
	// Convolutions, if they have a network, take the place of the layers.
	Convolutions Convolutions
	// loop, if set, does so too.
	loop tokenLoop
}

// tokenLoop is a job whose number of steps follows its length.
type tokenLoop interface {
	run(t *tape, cell proto.Cell)
}

// Shape is what a job does with its input besides running the layers on it.
type Shape interface {
	// Reshape returns the size that the layers run at, and the bytes of one more tensor.
	Reshape(facts.Size) (facts.Size, proto.Bytes)
}

const (
	HumpEnd = 32
	// modeExtra is what the job holds more with ModeEnv, and workspace what it holds more under NewTorch.
	modeExtra = 160 * proto.MiB
	workspace = 96 * proto.MiB
)

// Job stands for that job on every GPU of a rig. Its fields may change at any time, and no file shows that.
type Job struct {
	Model
	// CountWeights, if set, adds the weights to the meters of a recording.
	CountWeights func(*proto.Meters, proto.Bytes)
	// Noise, if set, gives the amount that a run holds besides.
	Noise func() proto.Bytes
	// ForParams, if set, gives the amount that a run with some parameters holds besides.
	ForParams func(map[string]string) proto.Bytes
	// kernels, if set, gives what a run of a length holds outside the allocator, besides the CUDA context.
	kernels func(length int) proto.Bytes
	// OwnSettings, if set, gives the allocator settings that the job chooses itself in a cell, or "".
	OwnSettings func(proto.Cell) string
	// Spoil, if set, changes a result as an agent in trouble would report it.
	Spoil func(proto.Task, *proto.Result)
	// Runs are all that it has made.
	Runs []*Run
}

// Run is one run, as the job itself knows it.
type Run struct {
	proto.Task
	Outcome proto.Outcome
	// Weights include the noise. tensors and reserved are the peaks that it reported, or 0.
	Weights, Tensors, reserved proto.Bytes
}

// Allocations returns those of one run: the weights, and two layers whose tensors fragment the cache.
func (m Model) Allocations(cell proto.Cell, noise proto.Bytes) []allocator.Event {
	t := new(tape)
	extras := m.listExtras(cell)
	if m.Shape != nil {
		padded, more := m.Shape.Reshape(facts.Size{SeqLen: cell.SeqLen, Batch: cell.Batch})
		cell.SeqLen = padded.SeqLen
		cell.Batch = padded.Batch
		extras = append(extras, more)
	}
	tokens := cell.SeqLen * cell.Batch
	t.allocate(int(m.Weights + noise))
	for _, size := range extras {
		if size > 0 {
			t.allocate(int(size))
		}
	}
	if m.Convolutions.Network != 0 {
		m.Convolutions.run(t, cell)
		return t.events
	}
	if m.loop != nil {
		m.loop.run(t, cell)
		return t.events
	}
	for range 2 {
		scores := t.allocate(tokens * cell.SeqLen << 13)
		hidden := t.allocate(tokens << 19)
		t.free(scores)
		wide := t.allocate(tokens << 21)
		t.free(hidden)
		t.allocate(tokens << 17)
		t.free(wide)
	}
	return t.events
}

// listExtras returns what a run holds from start to end, besides the weights. The cell must name its torch.
func (m Model) listExtras(cell proto.Cell) []proto.Bytes {
	extras := []proto.Bytes{m.Buffers * proto.Bytes(cell.SeqLen), m.Activations * proto.Bytes(cell.SeqLen*cell.Batch)}
	if cell.SeqLen <= HumpEnd {
		extras = append(extras, m.Hump)
	}
	extras = append(extras, m.Jump.bytesAt(cell.SeqLen, cell.Batch))
	if cell.Env["MODE"] != "" {
		extras = append(extras, modeExtra)
	}
	if cell.Torch == NewTorch {
		extras = append(extras, workspace)
	}
	if cell.Driver == NextDriver {
		extras = append(extras, m.DriverActivations*proto.Bytes(cell.SeqLen*cell.Batch))
	}
	return extras
}

// weightsAt returns what a meter would count as weights.
func (m Model) weightsAt(length int) proto.Bytes {
	return m.Weights + m.Buffers*proto.Bytes(length)
}

func (j *Job) chooseSettings(cell proto.Cell) string {
	if j.OwnSettings == nil {
		return ""
	}
	return j.OwnSettings(cell)
}

// runToy fills in the result of a task of the toy job.
func (r *Rig) runToy(g *GPU, task proto.Task, result proto.Result) proto.Result {
	job := r.Toy
	var noise proto.Bytes
	if job.Noise != nil {
		noise = job.Noise()
	}
	if job.ForParams != nil {
		noise += job.ForParams(task.Cell.Workload.Params)
	}
	baseline := g.Baseline()
	outside := baseline.Context
	if job.kernels != nil {
		outside += job.kernels(task.Cell.SeqLen)
	}
	cell := task.Cell
	cell.Torch = g.Torch()
	program, err := job.Compile(cell, noise)
	r.Must(err)
	ownSettings := job.chooseSettings(cell)
	settings, err := allocator.SettingsFromEnv(cell.WithOwnSettings(ownSettings).AllocatorEnv())
	r.Must(err)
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
		OwnSettings:      ownSettings,
	}
	if job.CountWeights != nil && task.Kind == proto.TaskRecord && !run.OOM {
		job.CountWeights(&result.Evidence.Meters, job.weightsAt(cell.SeqLen))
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
		r.Memory.Events[digest] = events
		result.Evidence.Trace = &proto.TraceRef{Digest: digest, Size: 1, Events: int64(len(events))}
	}
	if job.Spoil != nil {
		job.Spoil(task, &result)
	}
	reported := result.Evidence.Meters
	job.Runs = append(job.Runs, &Run{
		Task:     task,
		Outcome:  result.Outcome,
		Weights:  job.Weights + noise,
		Tensors:  *cmp.Or(reported.PeakAllocated, new(proto.Bytes)),
		reserved: *cmp.Or(reported.PeakReserved, new(proto.Bytes)),
	})
	return result
}

// TensorsAt returns the peak of the job's tensors at a size, if it had some weights.
func TensorsAt(size facts.Size, weights proto.Bytes) proto.Bytes {
	return Model{Weights: weights}.TensorsIn(proto.Cell{SeqLen: size.SeqLen, Batch: size.Batch})
}

// TensorsIn returns the peak of the tensors in a run without noise.
func (m Model) TensorsIn(cell proto.Cell) (peak proto.Bytes) {
	var live proto.Bytes
	for _, event := range m.Allocations(cell, 0) {
		if event.Action == allocator.Alloc {
			live += proto.Bytes(event.Size)
		} else if event.Action == allocator.FreeCompleted {
			live -= proto.Bytes(event.Size)
		}
		peak = max(peak, live)
	}
	return peak
}

// Crash is a job that dies before it has shown anything.
func Crash(_ proto.Task, result *proto.Result) {
	result.Outcome = proto.OutcomeCrash
	result.Evidence = proto.Evidence{Seconds: 1}
}

// LackRoom is a run that gets to its end under WSL2, but leaves too little of the card free.
func LackRoom(task proto.Task, result *proto.Result) {
	result.Outcome = proto.OutcomeCrowded
	if task.Attempt >= 2 {
		result.Outcome = proto.OutcomeUnsupported
	}
	result.Evidence.Trace = nil
}

// RefuseOnce is a job that is refused memory outside the allocator once, and crashes from then on.
func RefuseOnce(task proto.Task, result *proto.Result) {
	Crash(task, result)
	if task.Attempt == 1 {
		result.Outcome = proto.OutcomeOOMOutside
	}
}

// NewToyRig returns a fleet with the toy job, and one GPU for each driver.
func NewToyRig(t testing.TB, drivers ...string) *Rig {
	r := NewRig(t, NewCardMemory(), drivers...)
	r.Toy = &Job{Model: Model{Weights: 600 * proto.MiB}}
	return r
}

// MostNoise is the most that a run of a noisy job holds besides.
const MostNoise = 60 * proto.MiB
