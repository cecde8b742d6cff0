package raises

import (
	"cmp"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/cover"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/proto"
)

// todaysGPUs raises an answer until it holds on the GPUs as they are now, and says which of them it covers.
func todaysGPUs(in Input, f boundary.Finding) boundary.Finding {
	cells := listCellsBehind(in, f)
	claim := describe(in, in.Situation, f)
	increases := in.IncreasesSince(findOldestRun(in, f))
	claim.InsideIncrease = increases.Inside(0)
	change := FindGPUChange(in.GPUs, claim, cells, in.Kind)
	change.Inside = change.Inside.RoundUp(f.Step)
	change.Outside = change.Outside.RoundUp(f.Step)
	if change.Inside+change.Outside > 0 {
		f = add(f, change.Inside, change.Outside, "the increase since these results were measured")
	}
	f.Covers = []cover.Part{in.Cover(claim, cells)}
	return f.Warn(change.Warning(in.Group.Driver, increases))
}

// describe returns what package cover needs to know of an answer.
func describe(in Input, situation parts.Situation, f boundary.Finding) cover.Claim {
	claim := situation.Describe(f.Torch)
	claim.Question.Sizes = in.Size.Domain()
	if f.Stream != nil { // it rests on the memory model, even if its longest input was swept
		claim.Question.Sizes.SeqLen[0] = min(f.Stream.Shortest, in.SeqLen-1)
	}
	return claim
}

func citesOwnCell(f boundary.Finding) bool { return f.CellID != "" || f.Basis == answer.BasisRecording }

// listCellsBehind returns examples of those that show the job's context: of the cells of its size if one was recorded,
// or else of all.
func listCellsBehind(in Input, f boundary.Finding) []*facts.Fact {
	if f.Stream == nil && in.AllHere.Outside().IsKnown() {
		return in.AllHere.Examples()
	}
	return in.Cells.Overview().Examples()
}

// findOldestRun returns the raft index of the oldest run that an answer may rest on.
func findOldestRun(in Input, f boundary.Finding) uint64 {
	own := in.AllHere
	if ofTorch := own.Keep(in.MatchesTorch); len(ofTorch) > 0 && in.UsesTorch(f.Torch) {
		own = ofTorch
	}
	restsOnOwnRuns := f.Basis == answer.BasisBoundary || (citesOwnCell(f) && own.Outside().IsKnown())
	if restsOnOwnRuns {
		return cmp.Or(own.OldestRun(), in.OldestRun())
	}
	return in.OldestRun()
}

// GPUChange is what a job needs on the GPUs as they are now, beyond what its results say.
type GPUChange struct {
	// Inside and Outside are the additional memory inside and outside the allocator.
	Inside, Outside proto.Bytes
	// host has the GPU that needs most outside it, if that is known.
	host string
	// isOutdated says that measuring the results again would change the answer.
	isOutdated bool
}

// FindGPUChange holds some cells of a job against a pool. kind is that of the quota which is asked for.
func FindGPUChange(gpus cover.Pool, claim cover.Claim, cells []*facts.Fact, kind proto.QuotaKind) (c GPUChange) {
	if gpus.IsZero() {
		return GPUChange{}
	}
	var largest proto.Bytes
	for _, cell := range cells {
		change := gpus.Compare(claim, cell.Measurement)
		isOfOtherTorch := claim.Torch != "" && cell.Torch != "" && cell.Torch != claim.Torch
		givesAnswers := cell.OldestRun() > 0 && !isOfOtherTorch
		c.isOutdated = c.isOutdated || (change.Outdated && givesAnswers)
		if change.Outside > largest {
			largest = change.Outside
			c.host = change.Host
		}
		// The boundary of a whole process has the context of its own runs in it, whatever newer recordings show.
		if kind != proto.QuotaAllocator && cell.IsWholeProcess() && !isOfOtherTorch {
			c.Outside = max(c.Outside, change.Outside)
		}
	}
	asMeasured := MostOutside(cover.Pool{}, claim, cells...)
	c.Outside = max(c.Outside, MostOutside(gpus, claim, cells...)-asMeasured)
	c.Inside = gpus.RaiseInside(claim)
	return c
}

// MostOutside returns the most memory outside the allocator that some cells' recordings would hold on these GPUs.
func MostOutside(gpus cover.Pool, claim cover.Claim, cells ...*facts.Fact) (most proto.Bytes) {
	for _, cell := range cells {
		if recorded := cell.Outside(); recorded.IsKnown() {
			most = max(most, recorded.Most+gpus.Compare(claim, cell.Measurement).Outside)
		}
	}
	return most
}

// IsOutOfDate reports whether the firmware, the software or the job has changed since the results were measured.
func (c GPUChange) IsOutOfDate() bool { return c.isOutdated || c.Inside > 0 }

// Warning returns the one for an answer that was raised by these amounts. It has no message if nothing has changed.
// increases are those that the results do not include.
func (c GPUChange) Warning(driver string, increases cover.IncreaseList) warning.Warning {
	added := c.Inside + c.Outside
	isOutOfDate := c.IsOutOfDate()
	switch {
	case !isOutOfDate && added == 0:
		return warning.Warning{}
	case !isOutOfDate && c.host != "":
		return wording.Remark("the amounts include %s for the GPU of %.64s, whose CUDA context is the largest",
			added.InMiB(), c.host)
	case !isOutOfDate:
		return wording.Remark("the amounts include %s for a larger CUDA context than the job was measured with",
			added.InMiB())
	}
	return wording.OutOfDate(driver, added, increases.LastGrownRun())
}
