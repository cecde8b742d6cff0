package raftnode

import (
	"context"
	"fmt"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// Consistent returns once View holds everything that was acknowledged, by any
// node, before the call. Only the leader can say so; it fails as Barrier does.
//
// It costs an entry of the log, which those who ask at the same time share. A
// round of heartbeats (VerifyLeader) is cheaper and not enough: raft counts an
// answer that was under way when it was asked, so a leader that was stopped for
// a while and goes on may take an answer of before for one of now
// (TestConsistentOnTheLeaderOnly has failed with it).
func (n *Node) Consistent(ctx context.Context) error {
	if err := n.mayPropose(ctx); err != nil {
		return fmt.Errorf("consistent read: %w", err)
	}
	read, ok := n.calls.read(n.barrier)
	if !ok {
		return fmt.Errorf("consistent read: %w", registry.ErrClosed)
	}
	select {
	case <-read.done:
	case <-ctx.Done():
		return fmt.Errorf("consistent read: %w", context.Cause(ctx))
	}
	if read.err != nil {
		return fmt.Errorf("consistent read: %w", n.translate(read.err))
	}
	return nil
}

// barrier is Barrier for whoever has a goroutine to wait in.
func (n *Node) barrier() error {
	term := n.Term()
	err := n.raft.Barrier(ioTimeout).Error()
	if err == nil {
		n.lead.complete.Store(term) // not a later one, in which other entries may wait
	}
	return err
}

// read is one barrier on which consistent reads wait.
type read struct {
	done chan struct{}
	err  error // once done
}

// reads are the barriers of consistent reads: at most one is under way, and
// those who come meanwhile share the next, which begins after they came.
type reads struct {
	next    *read
	running bool
}

// read joins the next barrier. It is false once join was called.
func (c *calls) read(barrier func() error) (*read, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, false
	}
	if c.reads.next == nil {
		c.reads.next = &read{done: make(chan struct{})}
	}
	mine := c.reads.next
	if !c.reads.running {
		c.reads.running = true
		c.wg.Go(func() {
			for next := c.takeRead(); next != nil; next = c.takeRead() {
				next.err = barrier()
				close(next.done)
			}
		})
	}
	return mine, true
}

func (c *calls) takeRead() *read {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := c.reads.next
	c.reads.next, c.reads.running = nil, next != nil
	return next
}
