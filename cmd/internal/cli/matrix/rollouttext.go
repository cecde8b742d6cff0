package matrix

import (
	"fmt"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// describeRolloutState says what a sweep has to do with a new stack, a line each.
func describeRolloutState(report proto.Report, explain bool) (lines []string) {
	r := report.Rollout
	if r == nil {
		return nil
	}
	say := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	if p := r.Policy; p != nil {
		what := "new cards, drivers, torch versions and changed jobs"
		if report.PolicyGPU != "" {
			what = "only on the " + report.PolicyGPU + ", new drivers, torch versions and changed jobs"
		}
		switch {
		case r.ReplacedBy != "":
			say("rollout policy: replaced by %s", r.ReplacedBy)
		case r.Ended || report.State == "cancelled":
			say("rollout policy: ended")
		default:
			say("rollout policy: %s are swept automatically, at most %d a day for each model, and compared "+
				"(margin %v, confidence %v)", what, p.MaxPerDay, p.Margin, p.Confidence)
		}
	}
	if t := r.Trigger; t != nil {
		switch {
		case t.Kind == proto.TriggerSpotCheck:
			say("a spot check: it records each cell again, and is removed when it has ended")
		case t.Kind == registry.TriggerReport:
			say("it measures a size at which jobs have reported that they need more")
		case t.Kind == registry.TriggerUse:
			say("it measures a size that jobs use, to lower its quota, for the rollout policy of %s", t.Of)
		case t.Kind == registry.TriggerQuestion:
			say("it measures a size that was asked for with quota recommend --measure")
		case t.Kind == proto.TriggerGrowth:
			say("started automatically: the job's results were out of date, for the rollout policy of %s", t.Of)
		case r.Job != nil:
			say("started automatically: agent %s has a changed job, for the rollout policy of %s", t.Agent, t.Of)
		case t.Kind == proto.TriggerNewStack && t.Stack != nil && (t.NewTorch || t.Repeats > 0):
			say("started automatically: agent %s reported torch %s under driver %s, for the rollout policy of %s; its cells run again", t.Agent, t.Stack.Torch, t.Stack.Driver, t.Of)
		case t.Kind == proto.TriggerNewStack && t.Stack != nil:
			say("started automatically: agent %s reported driver %s on the %s, for the rollout policy of %s", t.Agent, t.Stack.Driver, t.Stack.GPU, t.Of)
		default:
			say("records cells of %s again, %d times each", t.Of, t.Repeats)
		}
	}
	if v := r.Verdict; v != nil {
		compared := report.Matrix.ID
		if r.Trigger != nil && r.Trigger.Kind == proto.TriggerRepeat {
			compared = r.Trigger.Of
		}
		change := diff.DescribeSweepChange(v.From, v.To, r.Job)
		say("%s; to see which caps and reserves to change: fleetctl matrix diff %s", change, compared)
	}
	if v := r.Verdict; v != nil && explain {
		say("statistics: %s (%s same, %d changed, %d inconclusive)",
			diff.Reword(v.Summary), cli.Counted(v.Same, "cell"), v.Changed, v.NeedMore)
	}
	if ack := r.Acknowledged; ack != nil {
		say("acknowledged on %s%s", ack.At.Local().Format("2006-01-02 15:04"), cli.Prefixed(" by ", ack.By))
	}
	return lines
}
