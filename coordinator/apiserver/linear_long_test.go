//go:build long

package apiserver_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// TestLinearizable: clients write and read one group of coefficients through the
// API of three coordinators while their leader is killed and cut off again and
// again. All that they saw has an order in which each operation happened at one
// moment between its call and its return. The history is checked by porcupine: whether a
// thousand overlapping reads and writes have any order is a search, and easy to get wrong
// by hand. Only one register is modelled, a group's newest coefficients, since all reads go
// through one log. A write of whose fate nobody knows is the search's expensive case: values
// are written once, so one that nobody read is left out, and one that was read happened before.
//
// It showed that raft's VerifyLeader is not enough for a consistent read, as an answer that
// was under way counts: reads take a barrier.
//
// Fault: the leader, again and again, killed or cut off while clients read and write. Then: what
// all of them saw has an order; a leader that does not know that it was deposed answers no
// consistent read.
func TestLinearizable(t *testing.T) {
	seed := *linearSeed
	if seed == 0 {
		seed = rand.Uint64()
	}
	t.Logf("seed: -linear.seed=%d", seed)
	c := newTrio(t, 150*time.Millisecond)
	ctx, stop := context.WithTimeout(t.Context(), patience)
	defer stop()
	r := &recorder{begin: time.Now()}
	var wg sync.WaitGroup
	var values, wrote, read atomic.Int64
	for who := range 5 {
		random := rand.New(rand.NewPCG(seed, uint64(who)))
		client := c.client(c.ids[who%3]) // each asks one coordinator, so that all are asked
		wg.Go(func() {
			for ctx.Err() == nil {
				call, cancel := context.WithTimeout(ctx, time.Second)
				if random.IntN(3) == 0 {
					if r.write(call, client, who, int(values.Add(1))) {
						wrote.Add(1)
					}
				} else if r.read(call, client, who, true) {
					read.Add(1)
				}
				cancel()
				breathe(ctx, time.Duration(5+random.IntN(30))*time.Millisecond)
			}
		})
	}
	faults := c.disturb(ctx, rand.New(rand.NewPCG(seed, 99)), func(faults int) bool {
		return time.Since(r.begin) > 12*time.Second && wrote.Load() >= 20 && read.Load() >= 50 && faults >= 3
	})
	stop()
	wg.Wait()
	c.check(r, porcupine.Ok)
	t.Logf("%d writes and %d reads were answered, %d faults, leader last %s", wrote.Load(), read.Load(), faults, c.lead(t))
	if wrote.Load() < 20 || read.Load() < 50 || faults < 3 {
		t.Errorf("too little happened for this to mean anything")
	}
}
