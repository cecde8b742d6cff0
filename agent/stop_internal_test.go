package agent

import (
	"errors"
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

func TestAnAgentAnnouncesWhyItStopsAsCodes(t *testing.T) {
	for err, want := range map[error]stop{
		storeFailed(trace.ErrFull):             {cause: proto.StopStore, failure: proto.FailureFull},
		reportFailed(errSilent):                {cause: proto.StopQueue, failure: proto.FailureOther},
		errors.New("store the trace: a quote"): {cause: proto.StopFault},
	} {
		var info proto.AgentInfo
		stopFor(fmt.Errorf("work: %w", err)).writeTo(&info)
		if info.Cause != want.cause || info.Failure != want.failure || info.Reason != "work: "+err.Error() {
			t.Errorf("%v is announced as %+v", err, info)
		}
	}
}
