package facts_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/test/viewtest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestAFailureThatTheRecordingPredictsIsNoNoise(t *testing.T) {
	// The job reserves 660 MiB without a cap, as with expandable segments.
	for _, row := range []struct {
		name                string
		predicted, failedAt int
		want                int
	}{
		{"below the peak", 656, 654, 0},
		{"above the peak and below the predicted boundary", 664, 662, 0},
		{"at the predicted boundary", 664, 664, facts.RecordingsOfNoise},
		{"above both", 656, 662, facts.RecordingsOfNoise},
	} {
		recording := registry.Run{Kind: proto.TaskRecord, Outcome: proto.OutcomePass}
		recording.Trace = &proto.TraceRef{Digest: "a"}
		recording.Meters.PeakReserved = new(viewtest.MiB(660))
		failure := registry.Run{Kind: proto.TaskProbe, Outcome: proto.OutcomeOOMQuota}
		failure.Quota = viewtest.MiB(row.failedAt)
		record := &registry.Record{
			Cell:       proto.Cell{Workload: proto.Workload{Name: viewtest.Workload}, QuotaKind: proto.QuotaAllocator},
			Runs:       []registry.Run{recording, failure},
			Prediction: &proto.Prediction{Boundary: proto.Boundary{Boundary: viewtest.MiB(row.predicted)}, Trace: "a"},
		}

		if got := facts.CountWantedRecordings(record); got != row.want {
			t.Errorf("a failure %s asks for %d recordings, want %d", row.name, got, row.want)
		}
	}
}
