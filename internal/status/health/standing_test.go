package health_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
)

func TestAStandingShowsItsFirstCausesAndThenItsCommand(t *testing.T) {
	s := health.Standing{Matrix: "proteins", Causes: strings.Fields("a b c d e f"), Advice: "run", Command: "this"}
	got := strings.Join(s.Details(), "|")
	if got != "Cause: a|Cause: b|Cause: c|Cause: d|Cause: and 2 more causes|To do: run this" || s.Causes[4] != "e" {
		t.Errorf("got %s from %q", got, s.Causes)
	}
}

func TestNobodyIsToldToDismissAMatrixWhileRunsAreUnderWay(t *testing.T) {
	reasons := []health.SweepReason{{Next: health.NextOther}, {Next: health.NextWait}}
	if advice := health.OutdatedSweeps([]health.Sweep{{Reasons: reasons}})[0].Advice; advice != "wait for their runs" {
		t.Error(advice)
	}
}

func TestManyAgentsWithOneIDAreFound(t *testing.T) {
	var twins health.Twins
	now := time.Now()
	announce := func(process int) {
		now = now.Add(time.Second)
		agent := proto.AgentInfo{ID: "sim", Host: fmt.Sprint("gpu-", process), SeenUnixMS: now.UnixMilli()}
		agent.Origin = proto.OriginSimulated
		twins.Note([]proto.AgentInfo{agent}, now)
	}
	for process := range 6 {
		announce(process)
	}
	if found := twins.Findings(now); len(found) > 0 {
		t.Errorf("so far, these could be restarts: %v", found)
	}
	announce(0)
	if found := twins.Findings(now); len(found) != 1 || !strings.Contains(found[0].Advice, "--sim-card") {
		t.Errorf("got %v", found)
	}
}

func TestAHeadlineNamesDriversOnlyWhileItCanVouchForThem(t *testing.T) {
	s := health.Standing{Matrix: "m", HoldsFor: []string{"1", "2"}, MissingDrivers: []string{"3", "4"}}
	if got := s.Headline(); got != "The answers of m hold for drivers 1, 2, but drivers 3, 4 are missing." {
		t.Error(got)
	}
	if got := s.WithoutDrivers().Headline(); got != "The answers of m are not trusted on today's GPUs." {
		t.Error(got)
	}
}
