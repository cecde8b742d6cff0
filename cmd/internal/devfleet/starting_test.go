package devfleet

import (
	"context"
	"strings"
	"testing"
	"time"
)

// runSlowAgent supervises a script with little patience, and returns its address or why it did not start.
func runSlowAgent(t *testing.T, script string, patience time.Duration) (address string, told []string, err error) {
	t.Helper()
	f, err := New(Config{
		Binary: "sh", Agent: AgentVirtual, DataDir: t.TempDir(),
		Starting: func(line string) { told = append(told, line) },
	})
	if err != nil {
		t.Fatal(err)
	}
	f.patience = patience
	ctx, fail := context.WithCancelCause(t.Context())
	defer fail(nil)
	f.fail = fail
	args := func(string) []string { return []string{"-c", script} }
	agent := f.supervise(ctx, spec{name: "agent-0", args: args, loadsTorch: true})
	defer f.stops[0]()
	address, err = f.awaitReady(ctx, agent)
	return address, told, err
}

func TestASlowStartIsWaitedForAndDescribed(t *testing.T) {
	t.Parallel()
	const twoSecondsOfLightWork = `python3 -c "
import time
end = time.monotonic() + 2
while time.monotonic() < end:
    sum(range(200000))
    time.sleep(0.02)
"; echo here; exec cat`
	address, told, err := runSlowAgent(t, twoSecondsOfLightWork, time.Second)
	if address != "here" || !strings.Contains(strings.Join(told, "\n"), "agent-0 is loading PyTorch") {
		t.Errorf("got the address %q, the lines %q and %v; want a start, and lines about PyTorch", address, told, err)
	}
}

func TestAStartWithoutProgressIsEnded(t *testing.T) {
	t.Parallel()
	_, _, err := runSlowAgent(t, "exec cat", 200*time.Millisecond)
	if err == nil || !strings.Contains(err.Error(), "agent-0 did not start: it was stuck setting itself up") {
		t.Errorf("got %v, want an error that says where the agent was stuck", err)
	}
}
