package raftnode

import (
	"context"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// hashTimeout is how long an answer waits for the hash of its node's state.
const hashTimeout = statusTimeout / 4

// A state with more records than quickToHash takes longer than hashTimeout to hash, at 20 µs or more for each. It is at
// rest once it has not changed for restsAfter.
const (
	quickToHash = 25_000
	restsAfter  = 5 * time.Second
)

// isWorthHashing is false for a hash that would come too late for this answer, and be outdated by the next. In a large
// sweep, each cluster status would otherwise keep every coordinator busy for seconds.
func isWorthHashing(records int, changed, now time.Time) bool {
	return records <= quickToHash || now.Sub(changed).Abs() > restsAfter
}

// hashCache keeps the hashes of a node's newest state, which take seconds where that
// has a hundred thousand cells: longer than whoever asks how the node stands can
// wait. One state is hashed at a time, and what came too late is there for the next
// who asks.
type hashCache struct {
	// keep is for how long hashes that somebody has had are used again. They are not
	// for ever, so that a state whose memory was damaged shows.
	keep time.Duration

	mu     sync.Mutex                                 // guards all below
	sum    func(registry.View) (hash, content string) // tests slow it down
	newest *hashing                                   // nil for none
}

// hashing is one state whose hashes are being taken, or were.
type hashing struct {
	index         uint64
	done          chan struct{} // closed when the hashes are there
	hash, content string
	used          time.Time // when they were first given out; guarded by hashCache.mu
}

// Hashes are View.Hashes of a view that this node gave, taken once for all who ask
// within some seconds. They are empty when ctx ends first.
func (n *Node) Hashes(ctx context.Context, v registry.View) (hash, content string) {
	return n.group.hashes.of(ctx, v)
}

func (c *hashCache) of(ctx context.Context, v registry.View) (hash, content string) {
	for {
		one := c.begin(v)
		select {
		case <-one.done:
		case <-ctx.Done():
			return "", ""
		}
		if one.index == v.AppliedIndex {
			c.mu.Lock()
			defer c.mu.Unlock()
			if one.used.IsZero() {
				one.used = time.Now()
			}
			return one.hash, one.content
		}
	}
}

// begin returns what is being hashed now, or the kept hashes of this state, or else
// begins to hash it.
func (c *hashCache) begin(v registry.View) *hashing {
	c.mu.Lock()
	defer c.mu.Unlock()
	if one := c.newest; one != nil {
		select {
		case <-one.done:
			if one.index == v.AppliedIndex && (one.used.IsZero() || time.Since(one.used) < c.keep) {
				return one
			}
		default:
			return one
		}
	}
	one := &hashing{index: v.AppliedIndex, done: make(chan struct{})}
	c.newest = one
	sum := c.sum
	go func() { // ends by itself
		one.hash, one.content = sum(v)
		close(one.done)
	}()
	return one
}
