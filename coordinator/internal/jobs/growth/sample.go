package growth

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// sample is what one run shows of its job.
type sample struct {
	job *job
	facts.Size
	cell  proto.CellID
	stack stack
	task  proto.TaskID
	index uint64
	// counts is false if the run is older than the last increase.
	counts bool
	// isCheck says that it is a check run, and dependsOnAnchor that an old size should have run before it.
	isCheck, dependsOnAnchor bool
	// ownSweep is the one that it was made for. Others may have been submitted before it ended.
	ownSweep sweep

	peaks
	// weights are 0 if they were not counted, and method says how they were.
	weights proto.Bytes
	method  int
	// isWhole says that the peaks are all that the job wanted. Otherwise it may have needed more.
	isWhole bool
	// isRecording says that it passed without a cap, and isFirstRecording that its measurement has no earlier one.
	isRecording, isFirstRecording bool
	// isLower says that it has fewer tensors than an earlier whole run of its measurement.
	isLower bool
	// rise and fall are the most by which it lies above and below such a run, where that may be noise.
	rise, fall peaks
}

// peaks are those of the allocator. reserved is 0 unless the run was a recording, since a cap lowers it.
type peaks struct{ tensors, reserved proto.Bytes }

func (p peaks) higher(other peaks) peaks {
	return peaks{max(p.tensors, other.tensors), max(p.reserved, other.reserved)}
}

// lower ignores a peak that is not known.
func (p peaks) lower(other peaks) peaks {
	return peaks{facts.Lowest(p.tensors, other.tensors), facts.Lowest(p.reserved, other.reserved)}
}

// above returns by how much each peak exceeds another's. It is 0 if it does not, or if either is not known.
func (p peaks) above(other peaks) peaks {
	excess := func(a, b proto.Bytes) proto.Bytes {
		if b == 0 {
			return 0
		}
		return max(0, a-b)
	}
	return peaks{excess(p.tensors, other.tensors), excess(p.reserved, other.reserved)}
}

// stack is what runs must share for their tensors to be compared. Libraries choose their workspaces by the card.
type stack struct {
	gpu, torch, cuda string
	// rounding has the allocator's settings if they round the tensors up, by as much as two fifths.
	rounding string
}

// readRun returns false for a run that shows nothing. earlier are the runs before it in its measurement, and issued is
// the raft index of its task.
func (d *Detector) readRun(
	r *registry.Record, run *registry.Run, earlier []registry.Run, issued uint64,
) (sample, bool) {
	if run.Meters.PeakAllocated == nil || run.Outcome == proto.OutcomeWrongStack {
		return sample{}, false
	}
	c := &r.Cell
	s := sample{
		job:     d.jobOf(r),
		Size:    facts.Size{SeqLen: c.SeqLen, Batch: c.Batch},
		cell:    r.Key.Cell,
		stack:   stack{c.GPU, run.Stack.Torch, run.Stack.CUDA, describeRounding(r.ReplayedCell())},
		task:    run.Task,
		index:   run.Index,
		counts:  run.Index >= d.view.Inventory.Increases.NewestOf(r.Key.Origin, c).Index,
		peaks:   peaksOf(run),
		isWhole: isWhole(c, run),
	}
	s.isCheck = r.IsCheck()
	during := s.job.sweepAt(issued)
	s.dependsOnAnchor = dependsOnAnchor(d.view, r, during)
	s.ownSweep = during
	if own := findOwnSweep(d.view, r, during); own != nil {
		s.ownSweep = s.job.sweepAt(own.Index + 1)
	}
	if run.Meters.Weights != nil {
		s.weights = *run.Meters.Weights
		s.method = run.Meters.WeightsMethod
	}
	s.isRecording = isRecording(run)
	s.isFirstRecording = s.isRecording
	s.compareWithOwn(c, earlier)
	return s, true
}

// compareWithOwn holds a run against the earlier ones of its measurement.
func (s *sample) compareWithOwn(c *proto.Cell, earlier []registry.Run) {
	during := s.job.sweepAt(s.index)
	for i := range earlier {
		other := &earlier[i]
		s.isFirstRecording = s.isFirstRecording && !isRecording(other)
		if !s.isWhole || !isWhole(c, other) || other.Stack.Torch != s.stack.torch {
			continue
		}
		fall := peaksOf(other).above(s.peaks)
		s.isLower = s.isLower || fall.tensors > 0
		// An anchor is there to find out whether the job has changed, so its difference is no noise.
		if other.Index > during.index || during.repeats {
			s.rise = s.rise.higher(s.above(peaksOf(other)))
			s.fall = s.fall.higher(fall)
		}
	}
}

func isRecording(run *registry.Run) bool {
	return run.Kind == proto.TaskRecord && run.Outcome.Verdict() == proto.VerdictPass
}

func peaksOf(run *registry.Run) (p peaks) {
	if run.Meters.PeakAllocated != nil {
		p.tensors = *run.Meters.PeakAllocated
	}
	if isRecording(run) && run.Meters.PeakReserved != nil {
		p.reserved = *run.Meters.PeakReserved
	}
	return p
}

// isWhole reports whether a run has passed, without making do with less. A job can do that after it has caught an
// out-of-memory error, or by looking at the free memory under a quota for the whole process.
func isWhole(c *proto.Cell, run *registry.Run) bool {
	if isRecording(run) {
		return true
	}
	mayHaveCaught := run.Outcome != proto.OutcomePass // the allocator retries before it gives up
	if run.Meters.NumOOMs != nil {
		mayHaveCaught = *run.Meters.NumOOMs > 0
	}
	return run.Outcome.Verdict() == proto.VerdictPass && !mayHaveCaught && c.QuotaKind == proto.QuotaAllocator
}

// describeRounding returns a cell's allocator settings if they may round its tensors up, and otherwise "".
func describeRounding(c proto.Cell) string {
	if len(c.Env) == 0 {
		return ""
	}
	env := c.AllocatorEnv()
	settings, err := allocator.SettingsFromEnv(env)
	if err == nil && slices.Max(settings.Divisions[:]) <= 1 {
		return ""
	}
	return proto.EnvString(env)
}
