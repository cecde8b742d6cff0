package matrix

import (
	"fmt"
	"io"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// triggerText says in a table what made a sweep: a person, who may have left a rollout policy, or a new stack.
func triggerText(r *proto.Rollout) string {
	switch {
	case r == nil:
		return ""
	case r.Trigger != nil && r.Trigger.Kind == proto.TriggerNewStack && r.Trigger.Stack != nil && (r.Trigger.NewTorch || r.Trigger.Repeats > 0):
		return "new torch " + r.Trigger.Stack.Torch
	case r.Trigger != nil && r.Trigger.Kind == proto.TriggerNewStack && r.Trigger.Stack != nil:
		if v := r.Verdict; v != nil && v.From.GPU == v.To.GPU {
			return "new driver " + r.Trigger.Stack.Driver
		} else if v != nil {
			return "new card " + diff.ShortGPU(v.To.GPU)
		}
		return diff.ShortGPU(r.Trigger.Stack.GPU) + ", driver " + r.Trigger.Stack.Driver
	case r.Trigger != nil:
		return "repeat of " + string(r.Trigger.Of)
	case r.Policy != nil && r.Ended:
		return "rollout policy, ended"
	case r.Policy != nil:
		return "rollout policy"
	}
	return ""
}

// writeSweepList writes the conclusions of the newest rollouts and the blocked policies, and then all sweeps.
func writeSweepList(w io.Writer, sweeps []registry.Summary, list api.RolloutList) error {
	const maxConclusions = 3
	var lines []string
	verdicts := map[proto.MatrixID]string{}
	for i, r := range list.Rollouts {
		if i < maxConclusions {
			lines = append(lines, fmt.Sprintf("%s (fleetctl matrix diff %s)", r.Change, r.Sweep.ID), r.Conclusion, "")
		}
		verdicts[r.Sweep.ID] = map[string]string{diff.ActionNone: "nothing to do", diff.ActionChange: "action needed", diff.ActionUnknown: "not sure yet"}[r.Action]
		if r.Forecast {
			verdicts[r.Sweep.ID] = "forecast: " + verdicts[r.Sweep.ID]
		}
	}
	for _, b := range list.Blocked {
		lines = append(lines, b.String(), "")
	}
	if err := cli.WriteNotes(w, "", "", lines); err != nil {
		return err
	}
	t := cli.NewTable(w, "SWEEP", "ORIGIN", "STATE", "CELLS", "SETTLED", "FAILED", "SUBMITTED", "TRIGGER", "VERDICT")
	for _, s := range sweeps {
		verdict := verdicts[s.Matrix.ID]
		if verdict == "" && s.Rollout != nil && s.Rollout.Verdict != nil {
			verdict = diff.Reword(s.Rollout.Verdict.Summary)
		}
		t.Row(string(s.Matrix.ID), string(s.Origin), s.State, fmt.Sprint(s.Counts.Total), fmt.Sprint(s.Counts.Settled()-s.Counts.Cancelled),
			fmt.Sprint(s.Counts.Failed), s.Submitted.Local().Format("2006-01-02 15:04:05"), triggerText(s.Rollout), verdict)
	}
	return t.Flush()
}

// rolloutText is what a sweep has to do with a new stack, a line each.
func rolloutText(report proto.Report) string {
	r := report.Rollout
	if r == nil {
		return ""
	}
	var lines []string
	say := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	if p := r.Policy; p != nil {
		if r.Ended || report.State == "cancelled" {
			say("rollout policy: ended")
		} else {
			say("rollout policy: new cards, drivers and torch versions are swept automatically, at most %d a day, and compared (margin %v, confidence %v)", p.MaxPerDay, p.Margin, p.Confidence)
		}
	}
	if t := r.Trigger; t != nil {
		switch {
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
		say("%s; to see which caps and reserves to change: fleetctl matrix diff %s", diff.DescribeChange(v.From, v.To), compared)
		say("statistics: %s (%s same, %d changed, %d inconclusive)", diff.Reword(v.Summary), cli.Counted(v.Same, "cell"), v.Changed, v.NeedMore)
	}
	return strings.Join(lines, "\n")
}
