package cover

import (
	"github.com/oomfleet/oomfleet/internal/job/jobchange"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Result is one measurement of a job, as an answer uses it.
type Result struct {
	Job
	Run
}

// Job has what the results behind an answer have in common.
type Job struct {
	Workload proto.Workload
	// Question says which of its cells an answer rests on.
	Question jobchange.Question
	// Driver is the one that the results are for.
	Driver string
	// Torch is the version that they are for. It is empty if the job brings its own, whatever the agents have.
	Torch string
	// ContextTorch is the version of the agents whose contexts are compared with the results'. It is empty if no agent
	// has the job's version, since those of the others are then the best that there is. Pool.ForTorch sets it.
	ContextTorch string
	// InsideIncrease is how much more the job has been seen to need inside the allocator since it was measured.
	InsideIncrease proto.Bytes
	// Cap is the answer's cap, and Card the memory of which users set it as a fraction. Formulas have neither.
	Cap  proto.Bytes
	Card Reading
}

// Run describes the GPU on which a job was measured, as it was then.
type Run struct {
	// Context is the CUDA context before the first tensor. HasBaseline says that the agent measured it, and that it was
	// not taken from the run itself.
	Context     Reading
	HasBaseline bool
	// Total is the card's memory as NVML reports it, and Usable as torch does.
	Total  Reading
	Usable Reading
	// OutsideIncrease is the growth outside the allocator that release 0.6.0 has stored since, for want of baselines.
	OutsideIncrease proto.Bytes
	// IgnoredVariable is a variable of the job that was not in force, if there was one.
	IgnoredVariable string
}

// ContextOf returns the context that a run's GPU had before the first tensor. Agents before 0.7.0 report only the run's
// own, which is the same unless the cell sets a variable such as CUDA_MODULE_LOADING.
func ContextOf(cell proto.Cell, meters proto.Meters) Reading {
	switch {
	case meters.BaselineContext != 0:
		return ReadingOf(meters.BaselineContext)
	case meters.Context != nil && len(cell.ProgramEnv()) == 0:
		return ReadingOf(*meters.Context)
	}
	return Reading{}
}

// runOf describes the GPU on which a record was measured. It returns false if the record is nil or has no run of its
// own, like a prediction.
func runOf(record *registry.Record, increases registry.Increases) (Run, bool) {
	metered := findMeteredRun(record)
	if metered == nil {
		return Run{}, false
	}
	run := DescribeRun(record.Cell, metered)
	run.OutsideIncrease = increasesSince(record, increases).Outside()
	run.IgnoredVariable = record.IgnoredVariable()
	return run, true
}

// DescribeRun returns what one run of a cell showed of its GPU.
func DescribeRun(cell proto.Cell, stored *registry.Run) Run {
	run := Run{
		Context:     ContextOf(cell, stored.Meters),
		HasBaseline: stored.Meters.BaselineContext > 0,
		Total:       ReadingOf(stored.Card.Total),
		Usable:      ReadingOf(stored.Card.Total),
	}
	if stored.Meters.DeviceTotal != nil {
		run.Usable = ReadingOf(*stored.Meters.DeviceTotal)
	}
	return run
}

// findMeteredRun returns a record's recording, or else its first run that says which card it had, or nil.
func findMeteredRun(record *registry.Record) *registry.Run {
	if record == nil {
		return nil
	}
	if recording := record.Recording(); recording != nil {
		return recording
	}
	for i := range record.Runs {
		if record.Runs[i].Card.Total > 0 {
			return &record.Runs[i]
		}
	}
	return nil
}

// increasesSince returns the increases that a record's runs do not include. It must have a run.
func increasesSince(record *registry.Record, all registry.Increases) registry.Increases {
	cell := record.Cell
	return all.For(record.Key.Origin, cell.GPU, cell.Driver, cell.Workload.Name).Since(record.Runs[0].Index)
}
