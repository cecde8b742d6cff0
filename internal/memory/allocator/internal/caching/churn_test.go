package caching

import (
	"reflect"
	"testing"

	"pgregory.net/rapid"
)

// Under garbage collection, each block of ESMFold's trunk gives segments back and asks for new ones.
func TestTurnsThatCollectGarbageAreACycle(t *testing.T) {
	p := compileFile(t, traceDir+"/L384_B1.parquet")
	set := Settings{GCThreshold: 0.8, MaxSplit: 32 << 20}
	fast, slow := replayBothWays(p, set, p.peakLive(&set)*11/10)
	if fast.oomAt >= 0 {
		t.Fatalf("the replay ran out of memory at event %d", fast.oomAt)
	}
	if fast.steps > slow.steps*3/4 {
		t.Errorf("%d of %d ops were executed", fast.steps, slow.steps)
	}
	checkSameState(t, fast, slow)
}

func TestSkippingChurnChangesNothing(t *testing.T) {
	skipped := 0
	rapid.Check(t, func(t *rapid.T) {
		p, err := Compile(drawLoop(t))
		if err != nil {
			t.Fatal(err)
		}
		set := Settings{
			GCThreshold: rapid.SampledFrom([]float64{0, 0.3, 0.8}).Draw(t, "gc"),
			MaxSplit:    rapid.SampledFrom([]int64{0, 21 << 20, 32 << 20}).Draw(t, "max split"),
		}
		top := p.Replay(set, ReplayOptions{}).PeakReserved
		for percent := int64(70); percent <= 130; percent += 10 {
			fast, slow := replayBothWays(p, set, top*percent/100)
			checkSameState(t, fast, slow)
			if fast.a.place.given < slow.a.place.given {
				skipped++
			}
		}
	})
	if skipped == 0 {
		t.Error("no turn that gives a segment back was left out")
	}
}

// replayBothWays returns a replay that leaves out turns, and one that executes every op.
func replayBothWays(p *Program, set Settings, limit int64) (fast, slow *replay) {
	o := ReplayOptions{Limit: Limit{Cap: limit}}
	fast = p.start(set, o)
	fast.run(len(p.ops))
	slow = plain(p).start(set, o)
	slow.run(len(p.ops))
	return fast, slow
}

func checkSameState(t interface{ Errorf(string, ...any) }, fast, slow *replay) {
	if fast.result() != slow.result() || fast.a.gate != slow.a.gate {
		t.Errorf("got %+v %+v, want %+v %+v", fast.result(), fast.a.gate, slow.result(), slow.a.gate)
	}
	whole := &stretch{}
	for slot, id := range slow.live {
		if id != none {
			whole.carried = append(whole.carried, int32(slot))
		}
	}
	got := fast.readFullState(whole, 0)
	want := slow.readFullState(whole, 0)
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got the state %+v, want %+v", got, want)
	}
}
