//go:build long

package coordinator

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
	memory := newCardMemory()
	for seed := range uint64(10) {
		r := newRig(t, memory, slices.Repeat([]string{sim.Driver, nextDriver}, 100)...)
		r.random, r.noise = rand.New(rand.NewPCG(seed, 200)), noise
		kinds, sizes := map[*rigGPU]oddity{}, map[*rigGPU]proto.Bytes{}
		for _, at := range r.random.Perm(len(r.gpus))[:3] {
			g, kind, least := r.gpus[at], oddities()[r.random.IntN(len(oddities()))], 17.0
			if kind.reading == proto.ReadingContext {
				least += float64(noise / proto.MiB)
			}
			kinds[g], sizes[g] = kind, proto.Bytes(least*math.Pow(8192/least, math.Pow(r.random.Float64(), 2)))*proto.MiB
			g.Odd = kind.make(sizes[g])
		}
		r.sweep("")
		r.check()
		for _, g := range r.gpus {
			v := r.verdict(g)
			if g.checkRuns == 0 || g.checkRuns > 6 || v.Runs != g.checkRuns {
				t.Errorf("seed %d: %s made %d runs, and its verdict counts %d", seed, g.id, g.checkRuns, v.Runs)
			}
			kind, odd := kinds[g]
			if !odd {
				r.want(g, proto.GPUGood, "")
				continue
			}
			r.want(g, proto.GPUDiffers, kind.cause)
			d := v.Differences[0]
			if off := max(d.Bytes, -d.Bytes) - sizes[g]; len(v.Differences) != 1 || d.Reading != kind.reading || max(off, -off) > noise || !v.SetAside {
				t.Errorf("seed %d: %s has %s %s, and its verdict is %+v", seed, g.id, kind.name, sizes[g], v)
			}
			t.Logf("seed %d: %s, %s %s, ran %d tasks of cells and %d of its check: %s", seed, g.id, kind.name, sizes[g].InMiB(), g.cellRuns, g.checkRuns, v.Why)
		}
	}
}
