package matrix

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestTheListKeepsTheOldSweepsThatMatter(t *testing.T) {
	sweeps := make([]registry.Summary, 200)
	for i := range sweeps {
		sweeps[i].Matrix.ID = proto.MatrixID(fmt.Sprint(i))
	}
	sweeps[50].State = registry.SweepRunning
	list := api.RolloutList{
		Rollouts: []api.RolloutSummary{{Sweep: sweeps[60].Matrix}, {Sweep: sweeps[70].Matrix, Open: true}},
		Policies: []rollout.Policy{{Sweep: sweeps[199].Matrix}},
	}
	ids := lists.Map(chooseSweeps(sweeps, list), func(s registry.Summary) proto.MatrixID { return s.Matrix.ID })
	if got := fmt.Sprint(ids[newestListed-1:]); got != "[14 50 70 199]" {
		t.Errorf("the list ends with %s", got)
	}
}

func TestOnlyAnOpenRolloutNeedsAction(t *testing.T) {
	for isOpen, want := range map[bool]string{true: "action needed", false: "for information"} {
		rollouts := []api.RolloutSummary{{Lead: diff.Lead{Action: diff.ActionChange}, Open: isOpen}}
		if got := describeVerdict(registry.Summary{}, rollouts); got != want {
			t.Errorf("open is %t, and the verdict %q", isOpen, got)
		}
		if title := describeConclusions(rollouts, false)[0]; strings.Contains(title, "for information") == isOpen {
			t.Errorf("open is %t, and the title %q", isOpen, title)
		}
		if steps := describeConclusions(rollouts, false)[1]; strings.Contains(steps, "matters only if") == isOpen {
			t.Errorf("open is %t, and the steps %q", isOpen, steps)
		}
	}
}

func TestSingleSizesAreOnlyCounted(t *testing.T) {
	sweeps := make([]registry.Summary, 102)
	for i := range sweeps {
		sweeps[i].Matrix.ID = proto.MatrixID(fmt.Sprint(i))
		sweeps[i].Rollout = &proto.Rollout{Trigger: &proto.RolloutTrigger{Kind: registry.TriggerQuestion}}
	}
	sweeps[0].State = registry.SweepRunning
	sweeps[100].Rollout.Trigger.Kind = registry.TriggerUse
	sweeps[101].Rollout = nil
	list := api.RolloutList{Rollouts: []api.RolloutSummary{{Sweep: sweeps[100].Matrix, Open: true}}}

	others, sizes := splitOffSizes(sweeps, list)
	var text strings.Builder
	writeUnlisted(&text, 0, sizes)
	if len(others) != 2 || !strings.HasPrefix(text.String(), "... and 100 single sizes (1 running);") {
		t.Errorf("the list has %d sweeps, and ends with %q", len(others), text.String())
	}
}
