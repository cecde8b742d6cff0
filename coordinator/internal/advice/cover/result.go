package cover

import (
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/proto"
)

// Result is one measurement of a job, as an answer uses it.
type Result struct {
	Claim
	Run
}

// Claim says what an answer is meant to hold for. The results behind it have that in common.
type Claim struct {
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

// Measurement is one cell that has run. What a Pool reads of it must be in its Likeness.
type Measurement struct {
	Origin proto.Origin
	Cell   *proto.Cell
	// Run describes the GPU of its recording, or else of its first run. Its OutsideIncrease is not filled in.
	Run Run
	// Since is the raft index from which it knows its job.
	Since uint64
	// IsSwept says that a sweep has the cell, which a check run lacks.
	IsSwept bool
}

// describe returns the measurement's run, with the increases that have been stored since.
func (m *Measurement) describe(increases Increases) Run {
	run := m.Run
	run.OutsideIncrease = m.increasesSince(increases).Outside()
	return run
}

// increasesSince returns the increases that the measurement's runs do not include.
func (m *Measurement) increasesSince(all Increases) IncreaseList {
	return all.For(m.Origin, m.Cell.GPU, m.Cell.Driver, m.Cell.Workload.Name).Since(m.Since)
}
