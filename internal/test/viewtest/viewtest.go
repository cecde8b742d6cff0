// Package viewtest builds small registries by hand, for table tests whose numbers a reader can check. All amounts are
// in MiB. Unless a test says otherwise, a run holds 700 MiB outside the allocator, of which 500 are the CUDA context.
package viewtest

import (
	"cmp"
	"fmt"

	"github.com/oomfleet/oomfleet/internal/memory/jumpmap"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// What the cells have, unless they say otherwise.
const (
	Workload = "toy"
	Model    = "NVIDIA L4"
	Driver   = "580.1"
	Torch    = "2.11.0"
	Origin   = proto.OriginMeasured
)

const (
	context = 500
	outside = 700
	usable  = 22000
	// fragmentation is how far a measured cell's tensors lie below its boundary.
	fragmentation = 100
)

// MiB returns an amount in bytes.
func MiB(amount int) proto.Bytes { return proto.Bytes(amount) * proto.MiB }

// Cell is one size with its runs.
type Cell struct {
	Length, Batch int
	Driver, Torch string
	// NamesNoTorch says that only its runs have Torch.
	NamesNoTorch bool
	// Boundary is 0 if the cell has no result.
	Boundary int
	Runs     []Run
	// Tested makes it a check run, which has tested this cap.
	Tested int
	// IsPredicted says that no run under a cap has tested its boundary.
	IsPredicted bool
	// Modelled is the boundary that a memory model has predicted for it, or 0.
	Modelled int
	// HasDeviated says that a run under a cap did otherwise than predicted.
	HasDeviated bool
	// Cancelled are the tensors of the recordings that are left of a later measurement, which was cancelled.
	Cancelled []int
}

// Run is a recording, unless it has a cap.
type Run struct {
	Cap, Tensors, Outside int
	IsOutOfMemory         bool
	// LacksBaseline says that its agent has not measured the GPU's bare context.
	LacksBaseline bool
}

// Measured returns a cell that was recorded, and has passed under its boundary.
func Measured(length, boundary int) Cell {
	tensors := boundary - fragmentation
	return Cell{Length: length, Boundary: boundary, Runs: []Run{{Tensors: tensors}, {Cap: boundary, Tensors: tensors}}}
}

// Checked returns a check run that has passed.
func Checked(length, boundary int) Cell {
	c := Measured(length, boundary)
	c.Tested = boundary + boundary/10
	return c
}

// Predicted returns a cell whose boundary comes from the runs of others.
func Predicted(length, boundary int) Cell {
	return Cell{Length: length, Boundary: boundary, IsPredicted: true}
}

// Misfit returns a cell whose recording has filled the card.
func Misfit(length int) Cell {
	return Cell{Length: length, Runs: []Run{{Tensors: usable - outside, IsOutOfMemory: true}}}
}

// With returns the cell with further runs.
func (c Cell) With(runs ...Run) Cell {
	c.Runs = append(c.Runs[:len(c.Runs):len(c.Runs)], runs...)
	return c
}

// AtBatch returns the cell with another batch size.
func (c Cell) AtBatch(batch int) Cell {
	c.Batch = batch
	return c
}

// Under returns the cell as it is under another driver, where it holds some more outside the allocator.
func (c Cell) Under(driver string, more int) Cell {
	runs := c.Runs
	c.Driver = driver
	c.Runs = nil
	for _, run := range runs {
		run.Outside = cmp.Or(run.Outside, outside) + more
		c.Runs = append(c.Runs, run)
	}
	return c
}

// Group returns that of the cells that name no driver and no torch.
func Group() proto.Group {
	return proto.Group{Workload: proto.Workload{Name: Workload}, GPU: Model, Driver: Driver, Torch: Torch}
}

// View returns a registry in which one sweep has these cells. They have run in this order.
func View(cells ...Cell) registry.View {
	const id = "sweep"
	sweep := &registry.Sweep{ID: id, Origin: Origin}
	sweep.Index = 1
	v := registry.View{AppliedIndex: sweep.Index, Sweeps: map[proto.MatrixID]*registry.Sweep{id: sweep}}
	for _, c := range cells {
		r := c.describe()
		for _, run := range c.Runs {
			v.AppliedIndex++
			r.Runs = append(r.Runs, run.describe(r.Cell, cmp.Or(c.Torch, Torch), v.AppliedIndex))
		}
		if r.Settled != nil {
			r.Settled.Index = v.AppliedIndex
		}
		for _, tensors := range c.Cancelled {
			v.AppliedIndex++
			r.Carried = append(r.Carried, describeCancelled(tensors, cmp.Or(c.Torch, Torch), v.AppliedIndex))
		}
		if c.Tested > 0 {
			r.Check = &proto.Check{Sweep: id, Round: 1, Cap: MiB(c.Tested)}
		} else {
			r.Sweeps = []proto.MatrixID{id}
			sweep.Cells = append(sweep.Cells, r.Key.Cell)
		}
		v.Records = v.Records.With(r)
	}
	return v
}

func (c Cell) describe() *registry.Record {
	r := &registry.Record{Cell: proto.Cell{
		Workload:  proto.Workload{Name: Workload},
		GPU:       Model,
		Driver:    cmp.Or(c.Driver, Driver),
		Torch:     c.Torch,
		SeqLen:    c.Length,
		Batch:     cmp.Or(c.Batch, 1),
		QuotaKind: proto.QuotaAllocator,
		Step:      proto.DefaultStep,
	}}
	if c.NamesNoTorch {
		r.Cell.Torch = ""
	}
	r.Key = registry.Key{Origin: Origin, Cell: r.Cell.ID()}
	switch {
	case c.Boundary > 0:
		boundary := proto.Boundary{Boundary: MiB(c.Boundary), BandsKnown: true}
		r.Settled = &registry.Settlement{State: proto.CellCertified, Boundary: boundary}
	case c.Modelled > 0: // its test runs are under way
	case len(c.Runs) > 0 && c.Runs[0].IsOutOfMemory:
		r.Settled = &registry.Settlement{State: proto.CellFailed}
	}
	if c.IsPredicted {
		r.Settled.State = proto.CellPredicted
	}
	if c.Modelled > 0 {
		r.Prediction = &proto.Prediction{Boundary: proto.Boundary{Boundary: MiB(c.Modelled)}, Program: "model"}
	}
	if c.HasDeviated {
		r.Prediction = &proto.Prediction{Boundary: r.Settled.Boundary, Lesson: &proto.Lesson{}}
	}
	return r
}

func (run Run) describe(cell proto.Cell, torch string, index uint64) registry.Run {
	reserved := cmp.Or(run.Cap, run.Tensors+fragmentation)
	beside := cmp.Or(run.Outside, outside)
	described := registry.Run{
		Task:    proto.TaskID(fmt.Sprint("run-", index)),
		Kind:    proto.TaskRecord,
		Quota:   MiB(run.Cap),
		Outcome: proto.OutcomePass,
		Index:   index,
		Stack:   proto.Stack{GPU: cell.GPU, Driver: cell.Driver, Torch: torch},
		Card:    proto.Card{Total: MiB(usable)},
		Meters: proto.Meters{
			PeakAllocated:    new(MiB(run.Tensors)),
			PeakReserved:     new(MiB(reserved)),
			ProcessPeak:      new(MiB(reserved + beside)),
			Context:          new(MiB(context)),
			BaselineContext:  MiB(context),
			DeviceTotal:      new(MiB(usable)),
			DeviceFreeBefore: new(MiB(usable)),
		},
	}
	if run.LacksBaseline {
		described.Meters.BaselineContext = 0
	}
	if run.IsOutOfMemory {
		described.Outcome = proto.OutcomeOOMDevice
	}
	if run.Cap > 0 {
		described.Kind = proto.TaskProbe
	}
	if run.Cap > 0 && run.IsOutOfMemory {
		described.Outcome = proto.OutcomeOOMQuota
	}
	return described
}

func describeCancelled(tensors int, torch string, index uint64) registry.CountedRun {
	return registry.CountedRun{
		Task:        proto.TaskID(fmt.Sprint("run-", index)),
		Index:       index,
		Sweep:       "cancelled",
		Torch:       torch,
		Allocated:   MiB(tensors),
		Reserved:    MiB(tensors + fragmentation),
		IsRecording: true,
	}
}

// GPU is one of the inventory.
type GPU struct {
	Driver, Torch string
	// MoreContext is by how much its CUDA context exceeds that of the runs.
	MoreContext int
}

// WithGPUs returns a registry that knows these GPUs.
func WithGPUs(v registry.View, gpus ...GPU) registry.View {
	v.Inventory.GPUs = map[proto.AgentID]*registry.GPU{}
	for n, gpu := range gpus {
		id := proto.AgentID(fmt.Sprint("gpu-", n))
		v.Inventory.GPUs[id] = &registry.GPU{Sighting: registry.Sighting{
			ID:       id,
			Origin:   Origin,
			Host:     string(id),
			Stack:    proto.Stack{GPU: Model, Driver: cmp.Or(gpu.Driver, Driver), Torch: cmp.Or(gpu.Torch, Torch)},
			Card:     proto.Card{Total: MiB(usable)},
			Online:   true,
			Baseline: proto.Baseline{Context: MiB(context + gpu.MoreContext), Usable: MiB(usable)},
		}}
	}
	return v
}

// WithGrowth returns a registry in which a run after all others has shown that the job needs more.
func WithGrowth(v registry.View, more int) registry.View {
	v.AppliedIndex++
	v.Inventory.Increases = v.Inventory.Increases.With(registry.Increase{
		Origin:   Origin,
		GPU:      Model,
		Driver:   Driver,
		Workload: Workload,
		Index:    v.AppliedIndex,
		Bytes:    MiB(more),
		Run:      registry.GrownRun{Task: "grown", SeqLen: 1, Batch: 1},
	})
	return v
}

// WithFormulas returns a registry in which these were fitted after all that it has. They must be of one group.
func WithFormulas(v registry.View, formulas ...proto.Coefficients) registry.View {
	v.AppliedIndex++
	stored := &registry.CoefficientSet{Key: registry.KeyOf(formulas[0]), Models: formulas, Index: v.AppliedIndex}
	v.Coefficients = map[registry.GroupKey]*registry.CoefficientSet{stored.Key: stored}
	return v
}

// WithJumps returns a registry whose last change is a memory model with jumps. It has these lengths on their sides.
func WithJumps(v registry.View, lengths [][]int) registry.View {
	v.AppliedIndex++
	family := registry.FamilyOf(Origin, Cell{}.describe().Cell)
	sides := make([][]jumpmap.Size, len(lengths))
	for side := range lengths {
		for _, length := range lengths[side] {
			sides[side] = append(sides[side], jumpmap.Size{SeqLen: length, Batch: 1})
		}
	}
	v.Programs = map[registry.FamilyKey]*registry.Program{
		family: {Family: family, Digest: "model", Jumps: jumpmap.Map{Sides: sides}, Index: v.AppliedIndex},
	}
	return v
}

// ListAgents returns those of a registry's GPUs.
func ListAgents(v registry.View) (agents []proto.AgentInfo) {
	for _, gpu := range v.Inventory.GPUs {
		agents = append(agents, proto.AgentInfo{ID: gpu.ID, Origin: gpu.Origin, Host: gpu.Host, Stack: gpu.Stack})
	}
	return agents
}
