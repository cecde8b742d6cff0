package wording

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/advice/cover"
	"github.com/oomfleet/oomfleet/proto"
)

func TestEachCauseHasItsWarning(t *testing.T) {
	differs := func(d cover.Differences, isSetAside bool) cover.Gap {
		gap := cover.Gap{Reason: proto.UncoveredDiffers}
		gap.Differences = d
		gap.SetAside = isSetAside
		return gap
	}
	on := func(reason proto.UncoveredReason, gpu cover.GPU) cover.Gap {
		return cover.Gap{Reason: reason, Group: cover.Group{GPU: gpu}}
	}
	for want, gap := range map[string]cover.Gap{
		"where the CUDA context has never been measured":           on(proto.UncoveredContext, cover.GPU{}),
		"where the CUDA context has not been measured since":       on(proto.UncoveredContext, cover.GPU{Stale: true}),
		"because it was not measured under torch 2.12":             on(proto.UncoveredTorch, cover.GPU{Torch: "2.12"}),
		"because the job has not been measured under driver 590":   on(proto.UncoveredDriver, cover.GPU{Driver: "590"}),
		"where a cap that is set as a fraction of the card is too": on(proto.UncoveredFraction, cover.GPU{}),
		"where the CUDA context is 300 MiB larger": differs(cover.Differences{Context: 300 * proto.MiB},
			true),
		"where jobs allocate differently": differs(cover.Differences{Boundary: -proto.MiB},
			true),
		"where 2048 MiB more are in use": differs(cover.Differences{Occupied: 2 * proto.GiB},
			false),
	} {
		gap.Members = []cover.Member{{Host: "node-1"}}
		got := NotCovered(cover.Gaps{gap}).Messages()
		if len(got) != 1 || !strings.Contains(got[0], "GPU of node-1, "+want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestTheListHasTheGPUsThatWarningsOnlyCount(t *testing.T) {
	gap := cover.Gap{Reason: proto.UncoveredContext}
	for n := range 300 {
		gap.Members = append(gap.Members, cover.Member{Host: fmt.Sprintf("node-%03d", n), UUID: fmt.Sprint("GPU-", n)})
	}
	warnings := NotCovered(cover.Gaps{gap, gap})
	if list := warnings.GPUs(); len(list) != 300 || list[299].UUID != "GPU-299" {
		t.Errorf("the list has %d GPUs", len(list))
	}
	if last := warnings[len(warnings)-1].Message; !strings.Contains(last, "44 more hosts") {
		t.Errorf("the last warning is %q", last)
	}
	if brief := NotCoveredInBrief(cover.Gaps{gap}); len(brief) != 1 {
		t.Errorf("in brief, there are %d warnings", len(brief))
	}
}

func TestWarnsOfDriver(t *testing.T) {
	onGPU := func(reason proto.UncoveredReason) []string {
		group := cover.Group{GPU: cover.GPU{Driver: "590.4"}}
		gap := cover.Gap{Reason: reason, Group: group}
		gap.Members = []cover.Member{{Host: "node-1"}}
		return NotCovered(cover.Gaps{gap}).Messages()
	}
	asked := []string{UnmeasuredDriver("590.4").Message}
	for name, c := range map[string]struct {
		sentences []string
		driver    string
		want      bool
	}{
		"asked for":           {asked, "590.4", true},
		"on a GPU":            {onGPU(proto.UncoveredDriver), "590.4", true},
		"another driver":      {asked, "590.44", false},
		"start of the driver": {onGPU(proto.UncoveredDriver), "590", false},
		"another cause":       {onGPU(proto.UncoveredContext), "590.4", false},
		"no warning":          {nil, "590.4", false},
	} {
		if got := WarnsOfDriver(c.sentences, c.driver); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
