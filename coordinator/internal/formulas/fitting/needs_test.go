package fitting

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/proto"
)

func TestGrowthUsesUpTheRoomForNoise(t *testing.T) {
	formulas := formulaset.Set{{
		Target: proto.TargetCap,
		Domain: proto.Domain{SeqLen: [2]int{32, 64}, Batch: [2]int{1, 1}},
		Terms:  []proto.Term{{Name: "fixed", Value: float64(1000 * proto.MiB)}},
	}}
	for quotaMiB, leftMiB := range map[proto.Bytes]proto.Bytes{900: 100, 1000: 100, 1040: 60, 1200: 0} {
		survey := formulaset.Survey{Noise: 100 * proto.MiB, Needs: []formulaset.Need{
			{Size: formulaset.Size{SeqLen: 128, Batch: 1}, Cap: 5000 * proto.MiB}, // no formula covers it
			{Size: formulaset.Size{SeqLen: 48, Batch: 1}, Cap: quotaMiB * proto.MiB},
			{Size: formulaset.Size{SeqLen: 32, Batch: 1}, Cap: 800 * proto.MiB},
		}}
		if left := findNoiseLeft(formulas, survey); left != leftMiB*proto.MiB {
			t.Errorf("with a quota of %d MiB, there is room for %s of noise, want %d MiB", quotaMiB, left, leftMiB)
		}
	}
}
