package statustext_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

func storeIsDown(n int) string {
	return fmt.Sprintf("a finished run waits to be delivered: store the trace: store trace %064x: "+
		`Head "https://s3:9000/traces/%064[1]x.parquet": dial tcp 10.0.0.1:9000: connect: connection refused`, n)
}

func TestShortenKeepsTheRootCause(t *testing.T) {
	for limit, want := range map[int]string{
		200: "dial tcp 10.0.0.1:9000: connect: connection refused",
		30:  "connect: connection refused",
		18:  "connection refused",
		17:  "connection...",
	} {
		if got := statustext.Shorten(storeIsDown(1), limit); got != want {
			t.Errorf("within %d: got %q, want %q", limit, got, want)
		}
	}
}

func TestShortenKeepsMoreThanTheAdvice(t *testing.T) {
	const chain = "read the card: the card GPU-5a1e has fallen off the bus just now: reset it or reboot the host"
	want := "the card GPU-5a1e has fallen off the bus...: reset it or reboot the host"
	if got := statustext.Shorten(chain, 73); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAnyTextFits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := strings.Join(rapid.SliceOf(rapid.StringN(0, 300, -1)).Draw(t, "links"), ": ")
		line := statustext.Explain("it fails", text, 80)
		if statustext.Length(line) > 80 || strings.ContainsAny(line, "\n\x1b") {
			t.Errorf("Explain gives %q", line)
		}
		folded := statustext.Fold(text)
		for line := range strings.SplitSeq(folded, "\n") {
			if statustext.Length(line) > statustext.LineLimit {
				t.Errorf("Fold leaves %q", line)
			}
		}
		if strings.Join(strings.Fields(folded), "") != strings.Join(strings.Fields(text), "") {
			t.Errorf("Fold loses a part of %q", text)
		}
	})
}

func TestAgentsAreGroupedByCause(t *testing.T) {
	var agents []proto.AgentInfo
	add := func(count int, state proto.AgentState, cause proto.StopCause, reason func(int) string) {
		for range count {
			n := len(agents) + 1
			agents = append(agents,
				proto.AgentInfo{Host: fmt.Sprint("n", n), State: state, Cause: cause, Reason: reason(n)})
		}
	}
	add(100, proto.AgentQuarantined, proto.StopStore, storeIsDown)
	add(50, proto.AgentWaiting, proto.StopOtherJobs,
		func(n int) string { return fmt.Sprintf(`process %d ("job") uses the GPU`, n) })
	add(20, proto.AgentQuarantined, proto.StopFault,
		func(n int) string { return fmt.Sprintf("the card GPU-%d is lost", n) })
	add(10, proto.AgentIdle, "", func(int) string { return "" })
	add(6, proto.AgentQuarantined, proto.StopFault, func(n int) string { return strings.Repeat("x", n) })
	want := []string{
		"the trace store takes no recordings from n1, n2, n3, n4, n5 and 95 more",
		"other jobs use the GPUs of n101, n102, n103, n104 and 46 more",
		"20 agents are quarantined on n151, n152, n153, n154 and 16 more",
		"1 agent is quarantined on n181",
		"1 agent is quarantined on n182",
		"4 agents are stopped for other reasons on n183, n184, n185, n186",
	}
	if got := lists.Map(statustext.GroupAgents(agents), statustext.Group.Summary); !slices.Equal(got, want) {
		t.Errorf("got\n%s", strings.Join(got, "\n"))
	}
}

func TestAdviceFitsWhatTheStoreSaid(t *testing.T) {
	for failure, want := range map[proto.Failure]string{
		proto.FailureNotRunning: "start it",
		proto.FailureFull:       "free some space in it",
		proto.FailureOther:      statustext.CheckCoordinator,
	} {
		if got := statustext.StoreAdvice(failure); got != want {
			t.Errorf("%s: got %q, want %q", failure, got, want)
		}
	}
}
