//go:build long

package natsq_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/queuetest"
	"github.com/oomfleet/oomfleet/proto"
)

// TestKillServerMidWork: the server is killed three times while
// tasks are published, worked on and taken. What was published is executed at
// least once, no result that was reported is lost, and every wait recovers.
func TestKillServerMidWork(t *testing.T) {
	ctx := within(t, 3*patience) // 2,400 tasks, each of which is eight requests
	c := &crash{t: t, srv: startChild(t), tasks: queuetest.Tasks("1", 2400),
		executed: map[proto.TaskID]int{}, taken: map[proto.TaskID]int{}, progress: make(chan struct{}, 1)}
	work, stop := context.WithCancel(ctx)
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()
	for i, id := range []proto.AgentID{"agent-0", "agent-1", "agent-2", "agent-3"} {
		q := open(t, c.config())
		all.Go(func() { c.work(work, q, id) })
		if i == 0 {
			all.Go(func() { c.intake(work, q) })
		}
	}
	coordinator := open(t, c.config())
	var published atomic.Int64
	all.Go(func() {
		for rest := c.tasks; len(rest) > 0 && work.Err() == nil; {
			_ = again(work, func(ctx context.Context) error {
				n, err := coordinator.Publish(ctx, rest[:min(100, len(rest))])
				rest = rest[n:]
				published.Add(int64(n))
				return err
			})
		}
	})
	for kill := 1; kill <= 3; kill++ {
		c.waitTaken(ctx, kill*len(c.tasks)/5)
		c.srv.kill()
		c.srv.start()
	}
	c.waitTaken(ctx, len(c.tasks))
	if n := published.Load(); n != int64(len(c.tasks)) {
		t.Fatalf("published %d of %d", n, len(c.tasks))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	twice, late := 0, 0
	for _, task := range c.tasks {
		if c.executed[task.ID] == 0 {
			t.Errorf("task %s was never executed", task.ID)
		}
		if c.executed[task.ID] > 1 {
			twice++
		}
		if c.taken[task.ID] > 1 {
			late++
		}
	}
	t.Logf("%d tasks, %d executed more than once, %d with a late result", len(c.tasks), twice, late)
}
