package failure_test

import (
	"errors"
	"fmt"
	"syscall"
	"testing"

	"github.com/oomfleet/oomfleet/internal/queue/natsq"
	"github.com/oomfleet/oomfleet/internal/status/failure"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

func TestACodeSurvivesWrapping(t *testing.T) {
	for err, want := range map[error]proto.Failure{
		trace.ErrFull:                     proto.FailureFull,
		trace.ErrClockSkew:                proto.FailureClock,
		natsq.ErrCredentials:              proto.FailureKey,
		syscall.ECONNREFUSED:              proto.FailureNotRunning,
		errors.New("trace store is full"): proto.FailureOther,
	} {
		wrapped := fmt.Errorf("do it: %w", err)
		if got := failure.Of(wrapped); got != want || !errors.Is(wrapped, err) {
			t.Errorf("%v has the code %s, want %s", err, got, want)
		}
	}
}
