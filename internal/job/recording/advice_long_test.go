//go:build long

package recording

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

func TestCapCoversUnseenOrders(t *testing.T) {
	for name, c := range map[string]struct {
		network
		steps, epochs int
	}{
		"training": {network{}, 30, 1}, "short": {network{}, 6, 1}, "epochs": {network{}, 20, 4}, "long": {network{}, 80, 1},
		"inference": {network{inference: true}, 30, 1}, "recurrent": {network{recurrent: true}, 30, 1},
		"accumulation": {network{accumulates: 4}, 16, 1}, "accumulation and leak": {network{accumulates: 3, leak: 12 * proto.MiB}, 12, 1},
		"empty_cache": {network{emptiesCache: true}, 30, 1}, "leaking": {network{leak: 12 * proto.MiB}, 30, 1},
	} {
		t.Run(name, func(t *testing.T) {
			failed := 0
			for recorded := range uint64(4) {
				c.stacks = recorded%2 == 0
				rec, _ := c.run(shuffledLengths(recorded, c.steps, c.epochs)).record(t, "", allocator.Limit{})
				res := analyze(t, rec)
				shown := c.leak > 0 && (c.stacks || c.accumulates == 0) // without stacks, only four updates are seen
				if res.Spread == nil || (res.Growth != nil) != shown || res.Cap > 2*res.Least() {
					t.Errorf("seed %d: boundary %s, %+v", recorded, res.Least(), res.Advice)
				}
				for seed := range uint64(25) {
					if _, run := c.run(shuffledLengths(100+25*recorded+seed, c.steps, c.epochs)).record(t, "", allocator.Limit{Cap: int64(res.Cap)}); run.OOM {
						failed++
					}
				}
			}
			if failed > 0 {
				t.Errorf("%d of 100 other orders ran out of memory", failed)
			}
		})
	}
}
