package apiserver

import (
	"log/slog"
	"runtime"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/quota"
)

// countingSweeps counts the questions that sweeps make room for.
type countingSweeps struct {
	carried
	questions int
}

func (s *countingSweeps) BeginQuestion() func() {
	s.questions++
	return func() { s.questions-- }
}

func TestASlowQuestionHoldsUpNoOtherOnASmallMachine(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	sweeps := &countingSweeps{}
	deps := Deps{Sweeps: sweeps, Registry: struct{ carried }{}, Log: slog.New(slog.DiscardHandler)}
	d := newAdviser(&server{Deps: deps})
	d.slotWait = questionWithin / 10
	replay := func(a quota.Adviser) (int, error) {
		a.Stop()
		return sweeps.questions, nil
	}
	atOnce, err := answered(t.Context(), d, func(slow quota.Adviser) (int, error) {
		slow.Stop()
		second, err := answered(t.Context(), d, replay)
		if err != nil {
			return 0, err
		}
		return second.Body, nil
	})
	if err != nil || atOnce.Body != 2 {
		t.Fatalf("sweeps made room for %+v questions: %v", atOnce, err)
	}
	if sweeps.questions != 0 || len(d.slots) != 0 {
		t.Errorf("%d questions and %d slots are left", sweeps.questions, len(d.slots))
	}
}
