package raises

import (
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// runs makes sure that no answer lies below a run that counts. A boundary comes from one recording or prediction, and
// this covers all the others. It names the run for which it raises one.
func runs(in Input, f boundary.Finding) boundary.Finding {
	need := in.NeedAt(in.Size)
	own := coverRuns(in, f, need, need.Excess)
	around := findExcessAround(in.Query, f)
	if around.Bytes <= need.Excess.Bytes {
		return own
	}
	// An excess takes the place of some margin for noise. So it counts only as far as it has raised the boundary above
	// the size's own runs, or it could lower the cap.
	raised := coverRuns(in, f, need, around)
	if raised.Boundary < own.Boundary {
		return own
	}
	raised.Excess = min(raised.Excess, own.Excess+raised.Boundary-own.Boundary)
	return raised
}

// coverRuns adds an excess to a boundary, and then covers the size's own runs.
func coverRuns(in Input, f boundary.Finding, need facts.Need, excess facts.Peak) boundary.Finding {
	found := f.Boundary
	f = raiseTo(f, f.Boundary+excess.Bytes, excess.Run)
	f.Excess = f.Boundary - found
	f = coverTensors(in, f, need)
	return coverFailures(in, f, found)
}

// findExcessAround returns the most by which a run at another size has exceeded what was expected of it, among those
// whose reach has the query's size.
func findExcessAround(q *boundary.Query, f boundary.Finding) (most facts.Peak) {
	for _, higher := range q.HigherAround(q.Size) {
		most = most.Higher(FindSurplus(q.Finder, higher))
	}
	if most.Bytes > 0 && f.Basis == answer.BasisNeighbour {
		most.Bytes -= q.Models.NoiseIn(q.Size, q.Models.Estimate(q.Size))
	}
	return most
}

// FindSurplus returns by how much the runs of a size exceed its result or, if it has none yet, what the job's other
// sizes predict for it.
func FindSurplus(finder *boundary.Finder, need facts.Need) facts.Peak {
	expected := need.Expected()
	if !need.HasResult {
		expected = finder.Models.BoundaryAt(need.Size)
		if expected == 0 {
			expected = finder.Models.Estimate(need.Size).Boundary
		}
		if finder.LimitsProcess() {
			expected -= finder.Summary.Outside.Most
		}
	}
	return need.Surplus(expected)
}

// coverTensors raises a boundary that lies below a run's tensors. If that is by more than they vary from cap to cap,
// the boundary says nothing about that run, and it takes a cap that is known to be enough.
func coverTensors(in Input, f boundary.Finding, need facts.Need) boundary.Finding {
	f = raiseTo(f, in.UnderQuotaKind(need.Unreplayed.Bytes, in.Outside), need.Unreplayed.Run)
	tensors := need.Tensors.Bytes
	if in.LimitsProcess() && tensors > 0 {
		tensors += in.Outside.Least
	}
	if tensors > f.Boundary+facts.Tolerance {
		tensors = max(tensors, in.UnderQuotaKind(need.Enough, in.Outside))
	}
	return raiseTo(f, tensors, need.Tensors.Run)
}

// coverFailures raises a boundary above every quota under which the size has run out of memory. Unless real runs have
// found the boundary, it also adds a margin. found is the boundary before any raise: that a failure has proved it wrong
// counts even if another raise has passed the failure, or else that raise could lower the cap.
func coverFailures(in Input, f boundary.Finding, found proto.Bytes) boundary.Finding {
	failed := in.HighestFailure(f)
	isTested := f.Basis == answer.BasisBoundary
	if isTested {
		found = f.Boundary
	}
	if failed.Bytes < max(1, found) {
		return f
	}
	enough := failed.Bytes + 1
	if !isTested && !in.LimitsProcess() {
		enough = max(enough, findRecordedPeak(in))
	}
	bandsKnown := f.BandsKnown
	f = raiseTo(f, enough, failed.Run)
	f = f.Remark("a run of this size ran out of memory under %s, so the answer was raised above that", failed.Bytes)
	if isTested {
		f.BandsKnown = bandsKnown
		return f
	}
	f.Allowances.Boundary = f.Boundary
	f.Allowances = f.Allowances.Allow(sizing.FailedRun, "a real run ran out of memory under a lower cap")
	return f
}

// findRecordedPeak returns the highest reserved peak of the size with the job's settings, which is enough for that run.
func findRecordedPeak(in Input) (highest proto.Bytes) {
	for _, cell := range in.OwnHere {
		if run := cell.Recording; run != nil && run.PeakReserved != nil {
			highest = max(highest, *run.PeakReserved)
		}
	}
	return highest
}

// raiseTo raises a boundary for a run, unless it is high enough.
func raiseTo(f boundary.Finding, need proto.Bytes, run wording.Run) boundary.Finding {
	more := need.RoundUp(f.Step) - f.Boundary
	if more <= 0 {
		return f
	}
	f.Boundary += more
	f.BandsKnown = false
	f.NoRetry = nil
	if f.Peak > 0 {
		f.Peak += more
	}
	return f.Warn(wording.HighRun(run, more))
}
