package cover

import (
	"iter"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Part is the part of an answer that is for one driver and torch: a job with the runs that it rests on.
type Part struct {
	Job
	// Runs are all different. If there is none, only the GPU and the job can leave the coverage unknown.
	Runs []Run
}

// NewPart returns the part that rests on some records. It passes over a record that has no baseline and cannot be
// measured again, if another one has a baseline: that shows the job's context too, and nothing else would end the gap.
func (p Pool) NewPart(job Job, records iter.Seq[*registry.Record]) Part {
	var runs, beyondRepair []Run
	for record := range records {
		run, hasRun := runOf(record, p.Increases)
		switch {
		case !hasRun:
		case run.Context.Known() || p.canMeasureAgain(record):
			runs = addRun(runs, run)
		default:
			beyondRepair = addRun(beyondRepair, run)
		}
	}
	if len(runs) == 0 {
		runs = beyondRepair
	}
	job.ContextTorch = p.contextTorch
	return Part{Job: job, Runs: runs}
}

func addRun(runs []Run, run Run) []Run {
	if slices.Contains(runs, run) {
		return runs
	}
	return append(runs, run)
}

// Gap is a group of GPUs that an answer does not cover.
type Gap struct {
	Group
	Reason proto.UncoveredReason
}

// FindGaps returns the GPUs on which no part of an answer is known to hold, not even after its raise.
func (p Pool) FindGaps(parts []Part) (gaps Gaps) {
	for _, group := range p.Groups {
		if reason := findClosestReason(parts, group.GPU); reason != "" {
			gaps = append(gaps, Gap{Group: group, Reason: reason})
		}
	}
	return gaps
}

// FindCommonGaps returns the GPUs that no answer covers, whichever job it is for.
func (p Pool) FindCommonGaps() Gaps {
	var parts []Part
	for _, group := range p.Groups {
		parts = append(parts, Part{Job: Job{Driver: group.Driver}})
	}
	return p.FindGaps(slices.CompactFunc(parts, func(a, b Part) bool { return a.Driver == b.Driver }))
}

// findClosestReason returns "" if a part covers a GPU. Otherwise it returns the reason of the part that was meant for
// the GPU: the one for its driver and torch, or else one for its driver.
func findClosestReason(parts []Part, gpu GPU) proto.UncoveredReason {
	closest := proto.UncoveredDriver
	for _, part := range parts {
		switch reason := part.findReason(gpu); {
		case reason == "":
			return ""
		case reason == proto.UncoveredDriver:
		case reason != proto.UncoveredTorch || closest == proto.UncoveredDriver:
			closest = reason
		}
	}
	return closest
}

// findReason returns why a part is not known to hold on a GPU, or "" if it is known for each of its runs.
func (part Part) findReason(gpu GPU) proto.UncoveredReason {
	runs := part.Runs
	if len(runs) == 0 {
		runs = []Run{gpu.ownRun()}
	}
	for _, run := range runs {
		if coverage := Check(Result{Job: part.Job, Run: run}, gpu); coverage.Status == Unknown {
			return coverage.Reason
		}
	}
	return ""
}
