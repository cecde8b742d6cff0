package cover

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// Part is the part of an answer that is for one driver and torch: a job with the runs that it rests on.
type Part struct {
	Claim
	// Runs are all different. If there is none, only the GPU and the job can leave the coverage unknown.
	Runs []Run
}

// NewPart returns the part that rests on some measurements. It passes over one that has no baseline and cannot be
// made again, if another one has a baseline: that shows the job's context too, and nothing else would end the gap.
func (p Pool) NewPart(claim Claim, measurements []*Measurement) Part {
	var runs, beyondRepair []Run
	for _, m := range measurements {
		switch {
		case m == nil:
		case m.Run.Context.Known() || p.canMeasureAgain(m):
			runs = addRun(runs, m.describe(p.Increases))
		default:
			beyondRepair = addRun(beyondRepair, m.describe(p.Increases))
		}
	}
	if len(runs) == 0 {
		runs = beyondRepair
	}
	claim.ContextTorch = p.contextTorch
	return Part{Claim: claim, Runs: runs}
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
	// Detail is that of the Coverage.
	Detail string
	// Remedy is set if measuring the job again would close the gap, but no agent would do that. It says what helps.
	Remedy string
}

// NeedsRuns reports whether only measuring the job on such GPUs would close the gap.
func (g Gap) NeedsRuns() bool {
	lacksResults := g.Reason == proto.UncoveredDriver || g.Reason == proto.UncoveredTorch
	return lacksResults || g.Reason == proto.UncoveredOldResult
}

// Gaps are the GPUs that an answer does not cover.
type Gaps []Gap

// FindGaps returns the GPUs on which no part of an answer is known to hold, not even after its raise.
func (p Pool) FindGaps(parts []Part) (gaps Gaps) {
	for _, group := range p.Groups {
		if closest := findClosest(parts, group.GPU); closest.Status == Unknown {
			gaps = append(gaps, Gap{Group: group, Reason: closest.Reason, Detail: closest.Detail})
		}
	}
	return gaps
}

// FindCommonGaps returns the GPUs that no answer covers, whichever job it is for.
func (p Pool) FindCommonGaps() Gaps {
	var parts []Part
	for _, group := range p.Groups {
		parts = append(parts, Part{Claim: Claim{Driver: group.Driver}})
	}
	return p.FindGaps(slices.CompactFunc(parts, func(a, b Part) bool { return a.Driver == b.Driver }))
}

// findClosest returns a coverage without a reason if a part covers a GPU. Otherwise it returns that of the part that
// was meant for the GPU: the one for its driver, torch and version of the job, or else for as many of these as can be.
func findClosest(parts []Part, gpu GPU) Coverage {
	farthestFirst := []proto.UncoveredReason{proto.UncoveredDriver, proto.UncoveredTorch, proto.UncoveredJobChanged}
	closeness := func(c Coverage) int {
		if at := slices.Index(farthestFirst, c.Reason); at >= 0 {
			return at
		}
		return len(farthestFirst)
	}
	closest := Coverage{Reason: proto.UncoveredDriver}
	for _, part := range parts {
		coverage := part.check(gpu)
		if coverage.Status != Unknown {
			return coverage
		}
		if closeness(coverage) >= closeness(closest) {
			closest = coverage
		}
	}
	return closest
}

// check returns the coverage of the first of a part's runs that is not known to hold on a GPU, or else of the last.
func (part Part) check(gpu GPU) (coverage Coverage) {
	runs := part.Runs
	if len(runs) == 0 {
		runs = []Run{gpu.ownRun()}
	}
	for _, run := range runs {
		coverage = Check(Result{Claim: part.Claim, Run: run}, gpu)
		if coverage.Status == Unknown {
			break
		}
	}
	return coverage
}
