package matrix

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func (a *app) matrixListCommand() *cobra.Command {
	var onlyOpen, all bool
	c := &cobra.Command{Use: "list", Short: "List the sweeps, the rollout policies, and what to do after each rollout", Args: cobra.NoArgs,
		RunE: a.WithClient(func(ctx context.Context, client *api.Client, _ []string) error {
			answer, list, err := a.sweepsAndRollouts(ctx, client)
			if err != nil {
				return err
			}
			if onlyOpen {
				list.Rollouts = slices.DeleteFunc(list.Rollouts, func(r api.RolloutSummary) bool { return !r.Open })
				bySweep := groupBySweep(list.Rollouts)
				answer.Sweeps = slices.DeleteFunc(answer.Sweeps, func(s registry.Summary) bool { return bySweep[s.Matrix.ID] == nil })
			}
			doc := struct {
				api.SweepList
				Rollouts []api.RolloutSummary `json:"rollouts,omitempty"`
				Policies []rollout.Policy     `json:"policies,omitempty"`
				Blocked  []rollout.Blocked    `json:"blocked,omitempty"`
			}{answer, list.Rollouts, list.Policies, list.Blocked}
			switch {
			case len(answer.Sweeps) == 0 && onlyOpen:
				return a.Print(doc, "no rollout is open\n")
			case len(answer.Sweeps) == 0:
				return a.Print(doc, "no sweep yet; submit one with `fleetctl matrix submit FILE`\n")
			case onlyOpen:
				list.Policies, list.Blocked = nil, nil
			}
			shown := answer.Sweeps
			var sizes []registry.Summary
			if !all {
				shown, sizes = splitOffSizes(shown, list)
				shown = chooseSweeps(shown, list)
			}
			return a.Show(doc, func(w io.Writer) {
				writeSweepList(w, shown, list, onlyOpen)
				writeUnlisted(w, len(answer.Sweeps)-len(shown)-len(sizes), sizes)
			})
		})}
	c.Flags().BoolVar(&onlyOpen, "open", false, "list only the rollouts that need a change or have no sure conclusion, and are not acknowledged")
	c.Flags().BoolVar(&all, "all", false, "list old sweeps and single sizes too; --json always does")
	return c
}

// newestListed is how many sweeps are listed whatever their state. With the conclusions above, they fill a screen.
const newestListed = 15

// chooseSweeps returns the newest sweeps, and the older ones that still run, have an open rollout or hold a policy.
func chooseSweeps(newestFirst []registry.Summary, list api.RolloutList) (chosen []registry.Summary) {
	matters := map[proto.MatrixID]bool{}
	for _, r := range list.Rollouts {
		matters[r.Sweep.ID] = matters[r.Sweep.ID] || r.Open
	}
	for _, p := range list.Policies {
		matters[p.Sweep.ID] = true
	}
	for i, s := range newestFirst {
		isUnfinished := s.State == registry.SweepRunning || s.Fitting
		if i < newestListed || isUnfinished || matters[s.Matrix.ID] {
			chosen = append(chosen, s)
		}
	}
	return chosen
}

// sweepsAndRollouts returns both lists, the newest first.
func (a *app) sweepsAndRollouts(ctx context.Context, client *api.Client) (api.SweepList, api.RolloutList, error) {
	sweeps, err := client.Sweeps(ctx)
	if err != nil {
		return sweeps, api.RolloutList{}, a.Explain(err)
	}
	list, err := client.Rollouts(ctx)
	if err != nil {
		return sweeps, list, a.Explain(err)
	}
	return sweeps, list, nil
}

func groupBySweep(rollouts []api.RolloutSummary) map[proto.MatrixID][]api.RolloutSummary {
	bySweep := map[proto.MatrixID][]api.RolloutSummary{}
	for _, r := range rollouts {
		bySweep[r.Sweep.ID] = append(bySweep[r.Sweep.ID], r)
	}
	return bySweep
}

// writeSweepList writes conclusions, the blocked sweeps and the policies, and then the sweeps.
func writeSweepList(w io.Writer, sweeps []registry.Summary, list api.RolloutList, allConclusions bool) {
	lines := describeConclusions(list.Rollouts, allConclusions)
	for _, sentence := range rollout.DescribeBlocked(list.Blocked) {
		lines = append(lines, sentence, "")
	}
	cli.WriteNotes(w, "", "", lines)
	writePolicies(w, list.Policies)
	bySweep := groupBySweep(list.Rollouts)
	rows := [][]string{{"SWEEP", "GPU", "ORIGIN", "STATE", "DONE", "FAILED", "SUBMITTED", "BY", "TRIGGER", "VERDICT"}}
	for _, s := range sweeps {
		gpu := diff.ShortGPU(s.GPU)
		if n := len(modelsOf(s)); n > 1 {
			gpu = lists.Counted(n, "model")
		}
		state := wording.SweepState(s.State, s.Fitting)
		settled := fmt.Sprintf("%d/%d", s.Counts.Settled()-s.Counts.Cancelled-s.SettledLater, s.Counts.Total)
		rows = append(rows, []string{string(s.Matrix.ID), gpu, string(s.Origin), state, settled,
			fmt.Sprint(s.Counts.Failed), s.Submitted.Local().Format("2006-01-02 15:04"), s.By, cmp.Or(s.Trigger, s.DescribeTrigger()), describeVerdict(s, bySweep[s.Matrix.ID])})
	}
	named := slices.ContainsFunc(sweeps, func(s registry.Summary) bool { return s.By != "" })
	writeColumns(w, rows, map[string]bool{"BY": !named})
}

func modelsOf(s registry.Summary) []string { return strings.Split(s.GPU, ", ") }

// describeConclusions returns a paragraph for each of the open rollouts and, if there is room, of the newest others.
func describeConclusions(rollouts []api.RolloutSummary, all bool) (lines []string) {
	const maxOpen, maxWithOthers = 5, 3
	shown := slices.DeleteFunc(slices.Clone(rollouts), func(r api.RolloutSummary) bool { return !r.Open })
	open := len(shown)
	if !all {
		shown = shown[:min(open, maxOpen)]
	}
	for _, r := range rollouts {
		if len(shown) < maxWithOthers && !r.Open && r.Acknowledged == nil && r.SameAs == "" {
			shown = append(shown, r)
		}
	}
	for _, r := range shown {
		title := describeRollout(r)
		if r.IsForInformation() {
			title += ", for information"
		}
		heading := fmt.Sprintf("%s (fleetctl matrix diff %s)", title, r.Sweep.ID)
		lines = append(lines, heading, r.Qualify(r.Conclusion), "")
	}
	if more := open - len(shown); more > 0 {
		lines = append(lines, fmt.Sprintf("... and %s; fleetctl matrix list --open shows all.",
			lists.Counted(more, "more open rollout")), "")
	}
	return lines
}

// describeRollout says what changed, and on which GPU model.
func describeRollout(r api.RolloutSummary) string {
	if r.GPU == "" || r.GPU != r.BeforeGPU {
		return r.Change
	}
	return r.Change + " on the " + diff.ShortGPU(r.GPU)
}

// describeVerdict says in a few words what became of a sweep's most urgent rollout.
func describeVerdict(s registry.Summary, rollouts []api.RolloutSummary) string {
	if len(rollouts) == 0 {
		if s.Rollout != nil && s.Rollout.Verdict != nil {
			return diff.Reword(s.Rollout.Verdict.Summary)
		}
		return ""
	}
	r := slices.MaxFunc(rollouts, func(a, b api.RolloutSummary) int { return cmp.Compare(rank(a), rank(b)) })
	text := r.DescribeAction()
	switch {
	case r.Forecast:
		return "forecast: " + text
	case r.SameAs != "":
		return "see " + string(r.SameAs)
	case r.RolledBack:
		return "rolled back"
	case r.SupersededBy != "":
		return "see " + string(r.SupersededBy)
	case r.Acknowledged != nil && r.Open:
		return text + " again"
	case r.Acknowledged != nil:
		return "acknowledged"
	}
	return text
}

// rank orders rollouts: open ones by their action, then closed ones, and last the duplicates.
func rank(r api.RolloutSummary) int {
	switch {
	case r.Open:
		return diff.Urgency(r.Action)
	case r.SameAs != "":
		return -1
	}
	return 0
}

func writePolicies(w io.Writer, policies []rollout.Policy) {
	if len(policies) == 0 {
		return
	}
	t := cli.NewTable(w, "POLICY IN FORCE", "ORIGIN", "WORKLOAD", "COVERS", "SWEEPS A DAY")
	for _, p := range policies {
		t.Row(string(p.Sweep.ID), string(p.Origin), p.Workload, rollout.DescribeCoverage(p.GPU), fmt.Sprintf("up to %d for each model", p.MaxPerDay))
	}
	t.Flush()
	fmt.Fprintln(w)
}
