package agent_test

import (
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent"
	"github.com/oomfleet/oomfleet/proto"
)

// TestIdleTimeout: the time counts from the end of the last task, however long that ran.
func TestIdleTimeout(t *testing.T) {
	for tasks, want := range []time.Duration{2 * time.Minute, 7 * time.Minute, 12 * time.Minute} {
		dir := t.TempDir()
		inFleet(t, func(f *fleet) {
			f.slow(5 * time.Minute)
			for n := range tasks {
				f.publish(f.task(n+1, proto.TaskProbe))
			}
			a, err := agent.New(agent.Config{WorkDir: dir, IdleTimeout: 2 * time.Minute}, f.deps())
			if err != nil {
				f.Fatal(err)
			}
			before := time.Now()
			if err := a.Run(f.Context()); err != nil || time.Since(before) != want {
				f.Errorf("%d tasks: Run: %v after %s, want %s", tasks, err, time.Since(before), want)
			}
		})
	}
}
