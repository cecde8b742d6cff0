package parts

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/cover"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Situation is what is known of a job, with the GPUs that it is held against.
type Situation struct {
	*facts.Knowledge
	GPUs cover.Pool
}

// Open returns a table for one question, with the GPUs of its own model and driver.
func (f *Fleet) Open(t *facts.Table, s facts.Settings) Situation {
	return f.OnDriver(f.Reader.Open(t, s), t.Group.Driver)
}

// OpenFor is Open for the results that answer for a part. If they only stand in, the part's own runs count too.
func (f *Fleet) OpenFor(part Part, from Key, s facts.Settings) Situation {
	s.Torch = cmp.Or(from.Torch, s.Torch)
	situation := f.Open(from.Table, s)
	if own := part.OwnTable(); own != nil && own != from.Table {
		situation.Knowledge = f.WithRunsOf(situation.Knowledge, own)
	}
	return situation
}

// OnDriver returns some results with the GPUs of their model that have a driver.
func (f *Fleet) OnDriver(known *facts.Knowledge, driver string) Situation {
	return Situation{known, f.pool(known.Table, driver).ForTorch(known.FullTorch(known.Torch))}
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
func (s Situation) Describe(torch string) cover.Claim {
	claim := cover.Claim{
		Workload: s.Group.Workload,
		Driver:   s.Group.Driver,
		Question: jobchange.Question{ChunkSize: s.Group.ChunkSize, Env: s.Group.Env},
	}
	if followsAgentsTorch(s.Table, s.GPUs) {
		claim.Torch = torch
	}
	return claim
}

// CardTotal returns the memory that the job can use on the smallest of the GPUs, as torch reports it, or 0 if that is
// not known. set_per_process_memory_fraction refers to that amount.
func (s Situation) CardTotal() proto.Bytes {
	total := s.Summary.Card.Total(s.Group.GPU)
	if total == 0 {
		return 0
	}
	return facts.Lowest(total, s.UsableNow(s.Summary.Card.Newest))
}

// UsableNow returns the memory that a cell's job can use on the smallest GPU, or 0 if the cell does not tell.
func (s Situation) UsableNow(f *facts.Fact) proto.Bytes {
	if f == nil {
		return 0
	}
	return s.GPUs.Compare(s.Describe(s.Summary.Torch()), f.Measurement).Usable
}

// IncreasesSince returns the increases inside the allocator that results from a raft index on do not include.
func (s Situation) IncreasesSince(index uint64) cover.IncreaseList {
	if index == 0 {
		return nil
	}
	return s.GPUs.Increases.For(s.Origin, s.Group.GPU, s.Group.Driver, s.Group.Workload.Name).Since(index)
}

// Cover returns the part of an answer that rests on some cells, which package cover holds against each GPU.
func (s Situation) Cover(claim cover.Claim, cells []*facts.Fact) cover.Part {
	if len(s.GPUs.Groups) == 0 {
		return cover.Part{Claim: claim}
	}
	return s.GPUs.NewPart(claim, lists.Map(cells, func(f *facts.Fact) *cover.Measurement { return f.Measurement }))
}
