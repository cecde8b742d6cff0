package recording

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// dryRun analyzes a job that holds 1,000 MiB and briefly asks for more, on a card with a context of 600 MiB.
func dryRun(t *testing.T, brief, total proto.Bytes, hints Hints) *Result {
	t.Helper()
	var j job
	j.alloc(1000 * proto.MiB)
	j.free(j.alloc(brief))
	rec, replayed := j.record(t, "", allocator.Limit{})
	rec.Meta.DeviceTotal, rec.Meta.PeakReserved = total, proto.Bytes(replayed.PeakReserved)
	rec.Meta.ProcessPeak = rec.Meta.PeakReserved + 600*proto.MiB
	hints.Virtual = true
	SetHints(&rec.Meta, hints)
	return analyze(t, rec)
}

func TestConvolutionsGetACap(t *testing.T) {
	const mib, workspace = proto.MiB, 1000*proto.MiB - 1
	guess := []string{"convolutions"}
	hints := Hints{Guessed: guess, GuessEffects: GuessEffects{SafeGuesses: guess, OptionalWorkspaces: true}}

	roomy := dryRun(t, workspace, 8000*mib, hints)
	if roomy.Least() != 1000*mib || roomy.WithWorkspaces() != 2000*mib || roomy.Margins.Total(sizing.Workspaces) != 1100*mib || roomy.Cap < 2100*mib || roomy.Slower {
		t.Errorf("on a large card: boundary %v, %+v", roomy.Least(), roomy.Advice)
	}
	for total := 1700 * mib; total < 2800*mib; total += 37 * mib {
		tight := dryRun(t, workspace, total, hints)
		if tight.Reserve > total || tight.Reserve < min(total-20*mib, roomy.Reserve) || tight.Slower != (tight.Evidence.Need() < 2000*mib) {
			t.Errorf("on a card of %v: %+v", total, tight.Advice)
		}
		if tight.Slower != strings.Contains(tight.Warnings[0], "slower") {
			t.Errorf("on a card of %v: %q", total, tight.Warnings)
		}
	}
	if small := dryRun(t, workspace, 1500*mib, hints); small.Reserve < 1600*mib || small.Slower {
		t.Errorf("on a card that is too small: %+v", small.Advice)
	}
	if tensor := dryRun(t, 1000*mib, 8000*mib, hints); tensor.Least() != 2000*mib {
		t.Errorf("a tensor was taken for a workspace: boundary %v", tensor.Least())
	}
}

func TestOnlySafeGuessesKeepTheCap(t *testing.T) {
	for _, c := range []struct {
		guessed, safe []string
		hasCap        bool
	}{
		{[]string{"a"}, []string{"a"}, true},
		{[]string{"a", "b"}, []string{"a"}, false},
		{[]string{"the workspace of cuDNN's convolutions"}, nil, false}, // as older releases stored it
	} {
		res := dryRun(t, proto.GiB-1, 8*proto.GiB, Hints{Guessed: c.guessed, GuessEffects: GuessEffects{SafeGuesses: c.safe}})
		if (res.Cap > 0) != c.hasCap || (res.Estimate > 0) == c.hasCap || len(res.Guessed) != len(c.guessed) || res.Least() != 2024*proto.MiB {
			t.Errorf("%+v: boundary %v, %+v", c, res.Least(), res.Advice)
		}
	}
}

func TestHandlerMattersOnlyOnAFullCard(t *testing.T) {
	for total, want := range map[proto.Bytes]bool{2 * proto.GiB: true, 8 * proto.GiB: false} {
		res := dryRun(t, proto.GiB, total, Hints{GuessEffects: GuessEffects{Handler: "train.py:7"}})
		if strings.Contains(res.Warnings[0], "train.py:7 catches out-of-memory") != want {
			t.Errorf("on a card of %v: %q", total, res.Warnings)
		}
	}
}

func TestAnEstimateSaysHowMuchRoomItLeaves(t *testing.T) {
	for total, want := range map[proto.Bytes]string{3 * proto.GiB: "% more", 32 * proto.GiB: " free"} {
		res := dryRun(t, 1000*proto.MiB, total, Hints{Guessed: []string{"a"}})
		question := cardQuestion{Result: res, outside: 600 * proto.MiB, room: total - 600*proto.MiB}
		text := question.describeRoom()
		if question.hasAmpleRoom() != (total == 32*proto.GiB) {
			t.Errorf("on a card of %v, the room is ample: %t", total, question.hasAmpleRoom())
		}
		free := fmt.Sprintf("leaves %d MiB", toMiB(total-res.Estimate))
		if !strings.Contains(text, free) || !strings.HasSuffix(text, want) {
			t.Errorf("on a card of %v: %s; want %q and %q", total, text, free, want)
		}
	}
}

func TestACapSaysWhatTheUserVouchedFor(t *testing.T) {
	res := dryRun(t, proto.GiB, 8*proto.GiB, Hints{GuessEffects: GuessEffects{Vouched: []string{"train.py:7"}}})
	if res.Cap == 0 || res.CapCaveat() == "" || !strings.Contains(res.Warnings[0], "train.py:7") {
		t.Errorf("cap %v, caveat %q, warnings %q", res.Cap, res.CapCaveat(), res.Warnings)
	}
}
