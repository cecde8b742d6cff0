//go:build long

package toyfleet

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/proto"
)

// TestThreeOddGPUsAmong200 draws each oddity's size between just above the tolerance and 8 GiB. The odd GPUs also run cells of the sweep.
func TestThreeOddGPUsAmong200(t *testing.T) {
	const noise = 4 * proto.MiB
	memory := NewCardMemory()
	for seed := range uint64(10) {
		r := NewRig(t, memory, slices.Repeat([]string{sim.Driver, NextDriver}, 100)...)
		r.Random = rand.New(rand.NewPCG(seed, 200))
		r.Noise = noise
		kinds := map[*GPU]oddity{}
		sizes := map[*GPU]proto.Bytes{}
		for _, at := range r.Random.Perm(len(r.GPUs))[:3] {
			g := r.GPUs[at]
			kind := oddities()[r.Random.IntN(len(oddities()))]
			least := 17.0
			if kind.reading == proto.ReadingContext {
				least += float64(noise / proto.MiB)
			}
			kinds[g] = kind
			sizes[g] = proto.Bytes(least*math.Pow(8192/least, math.Pow(r.Random.Float64(), 2))) * proto.MiB
			g.Odd = kind.make(sizes[g])
		}
		r.Sweep("")
		r.check()
		for _, g := range r.GPUs {
			v := r.Verdict(g)
			if g.checkRuns == 0 || g.checkRuns > 6 || v.Runs != g.checkRuns {
				t.Errorf("seed %d: %s made %d runs, and its verdict counts %d", seed, g.ID, g.checkRuns, v.Runs)
			}
			kind, odd := kinds[g]
			if !odd {
				r.want(g, proto.GPUGood, "")
				continue
			}
			r.want(g, proto.GPUDiffers, kind.cause)
			d := v.Differences[0]
			if off := max(d.Bytes, -d.Bytes) - sizes[g]; len(v.Differences) != 1 || d.Reading != kind.reading || max(off, -off) > noise || !v.SetAside {
				t.Errorf("seed %d: %s has %s %s, and its verdict is %+v", seed, g.ID, kind.name, sizes[g], v)
			}
			t.Logf("seed %d: %s, %s %s, ran %d tasks of cells and %d of its check: %s",
				seed, g.ID, kind.name, sizes[g].InMiB(), g.CellRuns, g.checkRuns, v.Why)
		}
	}
}
