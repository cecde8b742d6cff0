package recording

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// holding returns a dry run that holds blocks of these sizes in MiB, of which a negative one is an optional workspace.
func holding(t *testing.T, hints Hints, sizes ...int64) *Run {
	t.Helper()
	var j job
	for _, size := range sizes {
		if size > 0 {
			j.alloc(proto.Bytes(size) * proto.MiB)
		} else {
			j.free(j.alloc(proto.Bytes(-size)*proto.MiB - 1))
		}
	}
	rec, replayed := j.record(t, "", allocator.Limit{})
	rec.Meta.Stack.GPU, rec.Meta.DeviceTotal = "NVIDIA GeForce RTX 4060", 10500*proto.MiB
	rec.Meta.PeakReserved, rec.Meta.ProcessPeak = proto.Bytes(replayed.PeakReserved), proto.Bytes(replayed.PeakReserved)+500*proto.MiB
	hints.Virtual = true
	SetHints(&rec.Meta, hints)
	r, err := New(rec, nil)
	check(t, err)
	return r
}

func judgeOn(t *testing.T, r *Run, card cards.Card) Result {
	t.Helper()
	res, err := r.Analyze(nil)
	if err != nil {
		t.Fatal(err)
	}
	return r.SizeFor(res, card, 0, nil)
}

var convolutions = Hints{Guessed: []string{"cuDNN"}, GuessEffects: GuessEffects{SafeGuesses: []string{"cuDNN"}, OptionalWorkspaces: true}}

func TestVerdicts(t *testing.T) {
	for _, c := range []struct { // the card has room for 10,000 MiB
		hints Hints
		sizes []int64
		want  string
	}{
		{Hints{}, []int64{9000}, "yes:"},
		{Hints{}, []int64{10000}, "barely:"},
		{Hints{}, []int64{10002}, "NO: it is too large"},
		{Hints{}, []int64{20, 10502}, "NO: one tensor of 10502 MiB"},
		{Hints{Guessed: []string{"cuSOLVER"}}, []int64{10502, 20}, "NO: one tensor"},
		{Hints{Guessed: []string{"cuSOLVER"}}, []int64{9000}, "unknown:"},
		{Hints{Guessed: []string{"cuSOLVER"}}, []int64{9000, 2000}, "unknown: probably NOT"},
		{Hints{Failed: true}, []int64{9000}, "unknown:"},
		{Hints{Guessed: []string{"cuSOLVER"}}, []int64{200}, "very likely:"},
		{Hints{Guessed: []string{"cuSOLVER"}, Failed: true}, []int64{200}, "unknown: the recording does not show"},
		{Hints{GuessEffects: GuessEffects{Handler: "job.py:3"}}, []int64{20000}, "unknown:"},
		{convolutions, []int64{9000, -20000}, "yes:"},
		{convolutions, []int64{9000, 1100}, "NO:"},
	} {
		if got := judgeOn(t, holding(t, c.hints, c.sizes...), cards.Card{}).Fit.String(); !strings.HasPrefix(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestUncappedPeak(t *testing.T) {
	if f := judgeOn(t, holding(t, Hints{}, 4000), cards.Card{}).Fit; f.UncappedReserved != 4000*proto.MiB || f.UncappedCard != 4500*proto.MiB || f.UncappedRange != nil {
		t.Errorf("without convolutions: %+v", f)
	}
	f := judgeOn(t, holding(t, convolutions, 4000, -5000), cards.Card{}).Fit
	if f.UncappedCard != 9500*proto.MiB || f.UncappedRange[0] >= f.UncappedCard || f.UncappedRange[1] != 10500*proto.MiB {
		t.Errorf("with a workspace that fits: %+v", f)
	}
	if f := judgeOn(t, holding(t, convolutions, 4000, -7000), cards.Card{}).Fit; f.UncappedCard != 4500*proto.MiB {
		t.Errorf("with a workspace that does not fit: %+v", f)
	}
}

func TestALargerCardHasALargerContext(t *testing.T) {
	small, _ := cards.Lookup("RTX 4060")
	large, _ := cards.Lookup("H200")
	if res := judgeOn(t, holding(t, Hints{}, 4000), large); res.Reserve-res.Cap < 500*proto.MiB+large.Context()-small.Context() {
		t.Errorf("a cap of %s has a reserve of %s", res.Cap, res.Reserve)
	}
}

func TestASmallWorkspaceIsAMargin(t *testing.T) {
	hints := Hints{Guessed: []string{"cuSOLVER"}, GuessEffects: GuessEffects{SafeGuesses: []string{"cuSOLVER"}, SmallWorkspaces: 32 * proto.MiB}}
	if res := judgeOn(t, holding(t, hints, 100), cards.Card{}); res.Cap < 132*proto.MiB || res.Cap > 180*proto.MiB {
		t.Errorf("the cap is %s", res.Cap)
	}
}

func TestOnlyARemainderAtTheEndOfEachEpochIsNoVariation(t *testing.T) {
	for _, c := range []struct {
		sizes []int64
		want  bool
	}{
		{[]int64{8, 8, 8, 3}, true}, {[]int64{8, 8, 3, 8, 8, 3, 8}, true},
		{[]int64{8, 3}, false}, {[]int64{8, 8, 9}, false}, {[]int64{8, 8, 3, 8, 8, 4}, false}, {[]int64{8, 8, 3, 3}, false},
	} {
		if endsWithRemainder(c.sizes) != c.want {
			t.Errorf("%+v", c)
		}
	}
}

func TestARunThatFitsOnlyUnderSomeDriversFitsBarely(t *testing.T) {
	card, _ := cards.Lookup("RTX 4060") // 7,782 to 7,936 MiB
	for size, want := range map[int64]Verdict{7400: Barely, 7440: No} {
		if got := judgeOn(t, holding(t, Hints{}, size), card).Fit; got.Fits != want {
			t.Errorf("%d MiB: %s", size, got)
		}
	}
}

// Both were recorded on a virtual GPU: one call of generate with beams, and two epochs of three batches under Trainer.
func TestAdviceFitsTheKindOfJob(t *testing.T) {
	wants := map[string]string{"beams": "lengths of prompt and reply", "trainer": "6 training steps of varying size"}
	for name, want := range wants {
		warnings := strings.Join(analyze(t, read(t, "testdata/virtual-"+name+".parquet")).Warnings, "\n")
		if !strings.Contains(warnings, want) || strings.Contains(warnings, "sorted") {
			t.Errorf("%s: %s", name, warnings)
		}
	}
}

func TestAReserveThatIsAShareShrinksWithTheCard(t *testing.T) {
	r, err := holding(t, Hints{}, 3000).WithConf("expandable_segments:True,expandable_segments_reserve:0.4")
	check(t, err)
	for usable, want := range map[proto.Bytes]Verdict{6000: No, 8000: Yes} {
		res := judgeOn(t, r, cards.Card{Name: "another card", Usable: usable * proto.MiB})
		if res.Fits != want || strings.Contains(res.Why, "expandable_segments_reserve") != (want == No) {
			t.Errorf("on %d MiB: %s, %s", usable, res.Fits, res.Why)
		}
	}
}
