package standing

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

// Reason is one cause for which a matrix is behind.
type Reason struct {
	health.SweepReason
	// GPU is the model that it is about. Driver is empty if no cell of the job explains the warnings.
	GPU, Driver string
	// hasOddGPU says that no run would help, and that a GPU differs from the others.
	hasOddGPU bool
}

// listReasons takes all wishes of one name.
func listReasons(wishes []*wish) (reasons []Reason) {
	for _, w := range wishes {
		for _, l := range w.lags {
			found := l.listReasons()
			isRunning := func(r Reason) bool { return r.Next == health.NextWait }
			isAllRunning := len(lists.Keep(found, isRunning)) == len(found)
			waitsForOthers := slices.ContainsFunc(l.gaps, gap.waitsForOthers)
			// A matrix whose first sweep is still at work has not fallen behind.
			isFirstAtWork := len(w.sweeps) == 1 && isAllRunning && !waitsForOthers
			if !isFirstAtWork || len(l.outdated) > 0 {
				reasons = lists.AddNew(reasons, found...)
			}
		}
	}
	return reasons
}

func (l *lag) listReasons() (reasons []Reason) {
	add := func(h *hosts, s state, reason health.SweepReason) {
		reason.Next = chooseNext(s, h)
		reasons = lists.AddNew(reasons, Reason{SweepReason: reason, GPU: h.stack.GPU, Driver: h.stack.Driver})
	}
	for _, g := range l.gaps {
		add(g.hosts, g.chooseState(), health.SweepReason{Message: g.describe()})
	}
	type cause struct {
		hosts *hosts
		run   proto.TaskID
	}
	causeOf := func(c outdatedCell) cause { return cause{c.hosts, c.growth.Run.Task} }
	for _, alike := range lists.Group(l.outdated, causeOf) {
		states := lists.Map(alike, func(c outdatedCell) state { return c.state })
		add(alike[0].hosts, chooseState(states), alike[0].describe())
	}
	if len(reasons) > 0 {
		return reasons
	}
	// No run would help, as with a GPU that differs from the others. The warning has the remedy.
	reason := health.SweepReason{Message: findGravest(l.doubts).Message, Next: health.NextOther}
	// A stand-in covers no GPU either, but only until the formula that replaces it has been fitted.
	isAboutGPUs := l.doubts.Has(warning.NotCovered) && !l.doubts.Has(warning.StandIn)
	if l.isInWork && !isAboutGPUs {
		reason = health.SweepReason{Message: "its new results are still being fitted and tested", Next: health.NextWait}
	}
	return []Reason{{SweepReason: reason, GPU: l.model, hasOddGPU: l.hasOddGPU}}
}

func findGravest(doubts warning.List) proto.Reason { return doubts.Reasons()[0] }

func chooseNext(s state, h *hosts) health.Next {
	switch {
	case s == failed || s == cancelled:
		return map[state]health.Next{failed: health.NextRepair, cancelled: health.NextAgain}[s]
	case !h.takeCells():
		return health.NextAgent
	case s == running:
		return health.NextWait
	}
	return health.NextRemeasure
}

func (g gap) chooseState() state {
	if g.copyState != done {
		return g.copyState
	}
	return chooseState(lists.Map(g.lacking, func(c lackingCell) state { return c.state }))
}

// chooseState returns the one that decides what to do about some cells. That is the lowest, except that the command for
// cancelled cells runs the due ones too.
func chooseState(states []state) state {
	if slices.Contains(states, cancelled) {
		return cancelled
	}
	return slices.Min(states)
}

func (g gap) waitsForOthers() bool {
	return slices.ContainsFunc(g.lacking, func(c lackingCell) bool { return c.runsForOthers })
}

func (g gap) isOfChangedJob() bool { return g.copyState != done || g.replacesVersion }

func (g gap) describe() string {
	place := describePool(g.stack)
	switch {
	case g.isOfChangedJob():
		return "the job has changed on " + statustext.ListHosts(g.agents)
	case g.namesTorch:
		return fmt.Sprintf("not measured %s and torch %.64s", place, g.stack.Torch)
	}
	return "not measured " + place
}

func (c outdatedCell) describe() health.SweepReason {
	if c.hasLostSource {
		return health.SweepReason{Message: "predicted from retracted runs " + describePool(c.hosts.stack)}
	}
	if c.hasUntestedCap {
		return health.SweepReason{Message: "bisected without a run under its caps " + describePool(c.hosts.stack)}
	}
	if c.growth.ForSteps {
		return health.SweepReason{Message: "measured by a release that did not see which sizes the job reaches"}
	}
	if !c.growth.HasRun() {
		text := "measured before the firmware or software changed " + describePool(c.hosts.stack)
		return health.SweepReason{Message: text}
	}
	run := c.growth.Run
	job := c.growth.Workload
	size := fmt.Sprintf("length %d and batch %d", run.SeqLen, run.Batch)
	return health.SweepReason{
		Message: fmt.Sprintf("%.64s has grown, as a run at %s showed", job, size),
		Detail:  fmt.Sprintf("Run %s showed at %s that %.64s has grown.", run.Task, size, job),
	}
}

func describePool(s proto.Stack) string {
	return fmt.Sprintf("on the %.64s with driver %.64s", diff.ShortGPU(s.GPU), s.Driver)
}

func (m Matrix) describe() health.Sweep {
	reasons := lists.Map(m.Reasons, func(r Reason) health.SweepReason { return r.SweepReason })
	return health.Sweep{Matrix: m.Newest, Origin: m.Origin, Reasons: lists.AddNew(nil, reasons...)}
}

// Findings reports the matrices that are behind, and then those that are refused.
func (p *Plan) Findings() []health.Finding {
	found := health.OutdatedSweeps(lists.Map(p.Behind, Matrix.describe))
	found = append(found, health.RefusedSweeps(lists.Map(p.refused, Matrix.describe))...)
	if p.IsIncomplete {
		found = append(found, health.UncheckedSweeps())
	}
	return found
}
