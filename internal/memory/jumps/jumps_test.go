package jumps

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestOnlyRepeatedFallsAreNoise(t *testing.T) {
	runsOf := func(mebibytes ...int64) (runs []Run) {
		for i, peak := range mebibytes {
			runs = append(runs, Run{Size: Size{SeqLen: 32 + i, Batch: 1}, Peak: peak << 20})
		}
		return runs
	}
	if noise := findNoise(runsOf(900, 1400, 1410, 920, 930)); noise != 0 {
		t.Errorf("a job that switches its algorithm has a noise of %d bytes", noise)
	}
	if noise := findNoise(runsOf(900, 880, 940, 1400, 920)); noise != noiseOverFall*20<<20 {
		t.Errorf("a job that falls by 20 MiB and at a switch has a noise of %d bytes", noise)
	}
}

func TestFindRoundest(t *testing.T) {
	for lengths, want := range map[proto.Range]int{{48, 72}: 64, {65, 80}: 72, {64, 66}: 64, {57, 64}: 0} {
		if got := FindRoundest(lengths, SmallestStep); got != want {
			t.Errorf("among %v it is %d, want %d", lengths, got, want)
		}
	}
}
