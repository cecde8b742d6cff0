package standing

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	submitAgainCommand   = "fleetctl matrix submit FILE --again"
	remeasureFileCommand = "fleetctl matrix submit FILE --remeasure"
	waitAdvice           = "wait for the runs and fits that are under way"
	notLookedAtYet       = "the fleet is still looking at them, so ask again in a moment"
)

// Standing returns that of a sweep's matrix. It is false for a sweep that belongs to none, such as a spot check.
func (p *Plan) Standing(s *registry.Sweep) (_ health.Standing, hasMatrix bool) {
	name := matrixName{s.Origin, s.Name}
	standing, isAskedFor := p.standings[name]
	if p.IsIncomplete {
		standing = standing.WithoutDrivers()
	}
	switch {
	case !isAskedFor && isHelper(s):
		return standing, false
	case isAskedFor && !(standing.Trusted && p.IsIncomplete):
		return standing, true
	}
	standing = health.Standing{Matrix: s.Name, Origin: s.Origin, Unknown: "all its cells were cancelled or retracted"}
	mayHaveMissedIt := p.hasStaleJobs || s.Index > p.index
	switch {
	case p.IsIncomplete, mayHaveMissedIt && !s.Cancelled:
		standing.Unknown = notLookedAtYet
	case s.Cancelled:
		standing.Unknown = "its sweep was cancelled, so the fleet no longer keeps them up to date"
	}
	return standing, true
}

// ReasonsOf returns why a sweep's matrix is behind, even if it was dismissed.
func (p *Plan) ReasonsOf(s *registry.Sweep) []Reason { return p.reasons[matrixName{s.Origin, s.Name}] }

// describeStanding takes all wishes of one name, and the reasons for which they are behind.
func describeStanding(wishes []*wish, behind []Reason, isDismissed bool) health.Standing {
	s := health.Standing{Matrix: wishes[0].name, Origin: wishes[0].origin}
	some := func(test func(*wish) bool) bool { return slices.ContainsFunc(wishes, test) }
	switch {
	case len(behind) > 0:
		s.HoldsFor, s.MissingDrivers = splitDrivers(wishes)
		return describeBehind(s, behind, isDismissed)
	case some(func(w *wish) bool { return w.awaitsFirstResult }):
		s.Causes = []string{"some of its sizes have not been measured yet"}
		s.Advice = waitAdvice
	case !some(func(w *wish) bool { return w.hasResult }):
		s.Causes = []string{"none of its cells has a result"}
		s.Advice = "repair what has made them fail, and run"
		s.Command = submitAgainCommand
	case !some(func(w *wish) bool { return w.hasHosts }):
		s.Unknown = "the fleet knows no GPU that can run its job"
	case !some(func(w *wish) bool { return w.fitsCard }):
		s.Causes = []string{describeOversized(wishes)}
		s.Advice = "give the matrix smaller sizes or settings that save memory, and run"
		s.Command = submitAgainCommand
	default:
		return describeOtherDoubts(s, wishes)
	}
	return s
}

// describeOversized is the cause for a matrix whose only results are runs that have filled the card.
func describeOversized(wishes []*wish) string {
	if countFailed(wishes) > 0 {
		return "none of its cells has an answer: some have failed, and none of the others fits the GPU"
	}
	return "none of its cells fits the GPU: they ran out of memory without a cap"
}

// describeBehind gives the causes of cluster status, and the step that ends most of them. Any other cause keeps its
// own remedy.
func describeBehind(s health.Standing, reasons []Reason, isDismissed bool) health.Standing {
	s.Behind = true
	s.Dismissed = isDismissed
	first := slices.MinFunc(reasons, func(a, b Reason) int { return rankStep(a.Next) - rankStep(b.Next) })
	for _, r := range reasons {
		cause := r.String()
		if r.Next == first.Next {
			cause = r.Message
		}
		s.Causes = lists.AddNew(s.Causes, cause)
	}
	s.Advice, s.Command = adviseOn(first)
	if isDismissed && slices.Contains(stepsThatMeasure(), first.Next) {
		s.Advice = "it was dismissed, so name its file and run"
		s.Command = remeasureFileCommand
	}
	return s
}

// stepsThatMeasure are those that start runs. The command of each also does what the later ones would.
func stepsThatMeasure() []health.Next {
	return []health.Next{health.NextRepair, health.NextAgain, health.NextRemeasure}
}

func rankStep(next health.Next) int {
	return slices.Index(append(stepsThatMeasure(), health.NextAgent, health.NextOther, health.NextWait), next)
}

// adviseOn returns nothing for a reason whose message has the remedy.
func adviseOn(r Reason) (advice, command string) {
	switch {
	case r.Next == health.NextRemeasure:
		return "run", statustext.RemeasureCommand
	case r.Next == health.NextRepair:
		return "its runs failed, so repair the job and run", statustext.RemeasureCommand + " --again"
	case r.Next == health.NextAgain:
		return "its sweep was cancelled, so run", statustext.RemeasureCommand + " --again"
	case r.Next == health.NextAgent:
		return statustext.StartAnAgent, statustext.ForgetCommand
	case r.Next == health.NextWait:
		return waitAdvice, ""
	case r.hasOddGPU:
		return "fix the GPU that differs, and run", "fleetctl agents check --all"
	}
	return "", ""
}

// describeOtherDoubts is for a matrix that is not behind. Its answers may be untested all the same.
func describeOtherDoubts(s health.Standing, wishes []*wish) health.Standing {
	var lasting warning.List
	var awaited []string
	isInWork := false
	last := findLastRequest(wishes)
	for _, w := range wishes {
		// These doubts are ended by submitting another file, which leaves the answers of the old one as they were.
		needsOtherFile := w.lastingDoubts.Has(listDoubtsAboutJob()...)
		if w.request == last || !needsOtherFile {
			lasting = lasting.With(w.lastingDoubts...)
		}
		isInWork = isInWork || w.hasPassingDoubts
		awaited = lists.AddNew(awaited, w.awaited...)
	}
	switch {
	case len(lasting) > 0:
		s.Causes = warning.FromReasons(lasting.Reasons()).Messages()
		s.Advice, s.Command = adviseOnDoubts(lasting)
	case isInWork:
		s.Causes = []string{"some of its sizes have not been tested yet"}
		s.Advice = adviseToWaitFor(awaited)
	case slices.ContainsFunc(wishes, func(w *wish) bool { return w.isOutdated }):
		s.Unknown = notLookedAtYet
	default:
		s.Trusted = true
		s.Failed = countFailed(wishes)
	}
	return s
}

// adviseToWaitFor takes the other matrices whose runs have to end first, if there are any.
func adviseToWaitFor(others []string) string {
	const mostNamed = 3
	if len(others) == 0 {
		return waitAdvice
	}
	return "wait for the runs of " + lists.JoinFirst(others, mostNamed) + ", after which the job is fitted again"
}

// listDoubtsAboutJob returns those that end when either the job or its matrix is changed.
func listDoubtsAboutJob() []warning.Code {
	return []warning.Code{
		warning.WithheldVariable, warning.UnusedSize, warning.SameAtAllSizes, warning.FellShort, warning.HidesGrowth,
	}
}

// adviseOnDoubts returns nothing if their messages say all that there is to do.
func adviseOnDoubts(doubts warning.List) (advice, command string) {
	switch {
	case len(doubts.Without(warning.Restored, warning.BandsUnknown)) == 0:
		return "", ""
	case doubts.Has(warning.VariesWidely):
		return "change the job as that says, and run", remeasureFileCommand
	case doubts.Has(warning.ChangedByOutput), doubts.Has(listDoubtsAboutJob()...):
		return "do as that says, and run", submitAgainCommand
	}
	return "change the matrix as that says, and run", submitAgainCommand
}

// findLastRequest returns a matrix as somebody has last submitted it.
func findLastRequest(wishes []*wish) *request {
	lastByHand := func(w *wish) uint64 {
		for _, s := range slices.Backward(w.sweeps) {
			if s.IsByHand() {
				return s.Index
			}
		}
		return 0
	}
	return slices.MaxFunc(wishes, func(a, b *wish) int { return cmp.Compare(lastByHand(a), lastByHand(b)) }).request
}

// countFailed counts the failed cells of a matrix as it was last submitted.
func countFailed(wishes []*wish) (failed int) {
	newest := slices.MaxFunc(wishes, func(a, b *wish) int { return compareIndexes(a.newest(), b.newest()) })
	for _, w := range wishes {
		if w.request == newest.request {
			failed += w.failed
		}
	}
	return failed
}
