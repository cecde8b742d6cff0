package parts

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/cover"
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobchange"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Job is some results, with the GPUs that they are held against.
type Job struct {
	*facts.Job
	GPUs cover.Pool
}

// Open returns a table for one question, with the GPUs of its own model and driver.
func (f *Fleet) Open(t *facts.Table, s facts.Settings) Job {
	return f.OnDriver(f.Reader.Open(t, s), t.Group.Driver)
}

// OpenFor is Open for the results that answer for a part. If they only stand in, the part's own runs count too.
func (f *Fleet) OpenFor(part Part, from Key, s facts.Settings) Job {
	s.Torch = cmp.Or(from.Torch, s.Torch)
	job := f.Open(from.Table, s)
	if own := part.OwnTable(); own != nil && own != from.Table {
		job.Job = f.WithRunsOf(job.Job, own)
	}
	return job
}

// OnDriver returns some results with the GPUs of their model that have a driver.
func (f *Fleet) OnDriver(job *facts.Job, driver string) Job {
	return Job{job, f.pool(job.Table, driver).ForTorch(job.FullTorch(job.Torch))}
}

// followsAgentsTorch reports whether a job would run under its agent's torch. A command may have its own.
func followsAgentsTorch(t *facts.Table, gpus cover.Pool) bool {
	w := t.Group.Workload
	if _, isCommand := w.Command(); !isCommand || gpus.HadTorch(t.Summary.Torch()) {
		return true
	}
	// Its newest run may be from a trial of another torch, on a GPU that has been forgotten.
	return w.UsesAgentsTorch() && slices.ContainsFunc(t.Torches(), gpus.HasTorch)
}

// Describe returns what package cover needs to know of the job's results under a version of torch.
func (j Job) Describe(torch string) cover.Job {
	described := cover.Job{
		Workload: j.Group.Workload,
		Driver:   j.Group.Driver,
		Question: jobchange.Question{ChunkSize: j.Group.ChunkSize, Env: j.Group.Env},
	}
	if followsAgentsTorch(j.Table, j.GPUs) {
		described.Torch = torch
	}
	return described
}

// CardTotal returns the memory that the job can use on the smallest of the GPUs, as torch reports it, or 0 if that is
// not known. set_per_process_memory_fraction refers to that amount.
func (j Job) CardTotal() proto.Bytes {
	total := j.Summary.Card.Total(j.Group.GPU)
	if total == 0 {
		return 0
	}
	return facts.Lowest(total, j.UsableNow(j.Summary.Card.Newest))
}

// UsableNow returns the memory that a cell's job can use on the smallest GPU, or 0 if the cell does not tell.
func (j Job) UsableNow(f *facts.Fact) proto.Bytes {
	if f == nil {
		return 0
	}
	return j.GPUs.Compare(j.Describe(j.Summary.Torch()), f.Measurement).Usable
}

// IncreasesSince returns the increases inside the allocator that results from a raft index on do not include.
func (j Job) IncreasesSince(index uint64) registry.Increases {
	if index == 0 {
		return nil
	}
	return j.GPUs.Increases.For(j.Origin, j.Group.GPU, j.Group.Driver, j.Group.Workload.Name).Since(index)
}

// Cover returns the part of an answer that rests on some cells, which package cover holds against each GPU.
func (j Job) Cover(described cover.Job, cells []*facts.Fact) cover.Part {
	if len(j.GPUs.Groups) == 0 {
		return cover.Part{Job: described}
	}
	return j.GPUs.NewPart(described, lists.Map(cells, func(f *facts.Fact) *cover.Measurement { return f.Measurement }))
}
