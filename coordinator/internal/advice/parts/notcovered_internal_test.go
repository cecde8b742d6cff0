package parts

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/cover"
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
		"because it was not measured under driver 590":             on(proto.UncoveredDriver, cover.GPU{Driver: "590"}),
		"where a cap that is set as a fraction of the card is too": on(proto.UncoveredFraction, cover.GPU{}),
		"where the CUDA context is 300 MiB larger": differs(cover.Differences{Context: 300 * proto.MiB},
			true),
		"where jobs allocate differently": differs(cover.Differences{Boundary: -proto.MiB},
			true),
		"where 2048 MiB more are in use": differs(cover.Differences{Occupied: 2 * proto.GiB},
			false),
	} {
		gap.Members = []cover.Member{{Host: "node-1"}}
		got := warnOfGaps(cover.Gaps{gap}).Messages()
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
	warnings := warnOfGaps(cover.Gaps{gap, gap})
	if list := warnings.GPUs(); len(list) != 300 || list[299].UUID != "GPU-299" {
		t.Errorf("the list has %d GPUs", len(list))
	}
	if last := warnings[len(warnings)-1].Message; !strings.Contains(last, "44 more hosts") {
		t.Errorf("the last warning is %q", last)
	}
	if brief := warnOfGapsInBrief(cover.Gaps{gap}); len(brief) != 1 {
		t.Errorf("in brief, there are %d warnings", len(brief))
	}
}
