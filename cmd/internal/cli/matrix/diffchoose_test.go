package matrix

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// listed builds both lists from lines of "id state model=action ...", the newest first. A model without an action has no rollout.
func listed(lines ...string) (sweeps []registry.Summary, rollouts []api.RolloutSummary) {
	for _, line := range lines {
		words := strings.Fields(line)
		s := registry.Summary{Matrix: proto.MatrixRef{Name: "nightly", ID: proto.MatrixID(words[0])}, State: words[1]}
		var models []string
		for _, word := range words[2:] {
			model, action, compared := strings.Cut(word, "=")
			models = append(models, "NVIDIA "+model)
			if compared {
				rollouts = append(rollouts, api.RolloutSummary{Lead: diff.Lead{Action: action}, Sweep: s.Matrix, GPU: "NVIDIA " + model, Open: action != diff.ActionNone})
			}
		}
		s.GPU = strings.Join(models, ", ")
		sweeps = append(sweeps, s)
	}
	return sweeps, rollouts
}

func TestWhatDiffShowsForAName(t *testing.T) {
	for _, c := range []struct {
		name, gpu string
		sweeps    []string
		want      string
	}{
		{"nightly", "", []string{"b settled H200=none", "a settled H200"}, "default b"},
		{"nightly", "", []string{"c cancelled L4", "b settled H200=change"}, "b H200"},
		{"nightly", "", []string{"d settled T4=none", "c settled L4=unknown", "b settled H200=change", "a settled H200 L4 T4"}, "default d, c L4, b H200"},
		{"nightly", "H200", []string{"c settled L4=change", "b settled H200=change"}, "b H200"},
		{"nightly", "", []string{"b settled H200=none L4=change"}, "b H200, b L4"},
		{"b", "", []string{"c settled L4=change", "b settled H200=change"}, "b H200"},
		{"nightly", "", []string{"c settled H200=none", "b settled H200=change"}, "default c, an earlier rollout is still open:  (fleetctl matrix diff b)"},
		{"nightly", "", []string{"c settled H200=none", "b running L4"}, "default c, b is still running, so this report leaves out the L4"},
	} {
		sweeps, rollouts := listed(c.sweeps...)
		choice := chooseRollouts(c.name, c.gpu, sweeps, rollouts)
		var got []string
		if choice.newestByDefault {
			got = append(got, "default "+string(choice.newest))
		}
		for _, r := range choice.shown {
			got = append(got, fmt.Sprint(r.Sweep.ID, " ", diff.ShortGPU(r.GPU)))
		}
		if text := strings.Join(append(got, choice.notes...), ", "); text != c.want || choice.unfinished != strings.Contains(text, "running") || choice.open != strings.Contains(text, "still open") {
			t.Errorf("%q: got %q, want %q", c.sweeps, text, c.want)
		}
	}
}

func TestAnAllClearForOneDriverDoesNotHideWhatAnotherNeeds(t *testing.T) {
	sweeps, rollouts := listed("rollback settled H200=none", "firmware settled H200=change")
	for i, driver := range []string{"580", "590"} {
		sweeps[i].Driver = driver
		rollouts[i].Driver = driver
	}
	if choice := chooseRollouts("nightly", "", sweeps, rollouts); len(choice.shown) != 1 || choice.open {
		t.Errorf("got %+v", choice)
	}
	rollouts[1].Earlier = true
	if choice := chooseRollouts("nightly", "", sweeps, rollouts); len(choice.shown) != 0 || !choice.open {
		t.Errorf("once no GPU has that driver, got %+v", choice)
	}
}
