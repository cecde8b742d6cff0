package proto_test

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// TestTaskErrorsAreShort: what a queue delivers is repeated in part only, since
// the sentence goes to logs.
func TestTaskErrorsAreShort(t *testing.T) {
	long := strings.Repeat("x", 1<<20)
	task := proto.Task{Protocol: proto.Version, ID: "t", Fence: 1, Kind: proto.TaskKind(long), CellID: proto.CellID(long), TimeoutSeconds: 1}
	task.Cell.QuotaKind = proto.QuotaKind(long)
	err := task.Validate()
	if err == nil || !strings.Contains(err.Error(), `unknown kind "xxx`) || len(err.Error()) > 1000 {
		t.Errorf("%.300v", err)
	}
}

func TestMemoryOutsideMayBeZeroButNotLess(t *testing.T) {
	for process, want := range map[proto.Bytes]bool{9: false, 10: true, 17: true} {
		meters := proto.Meters{ProcessPeak: &process, PeakReserved: new(proto.Bytes(10))}
		if outside, known := meters.OutsideAllocator(); known != want || outside != max(0, process-10) {
			t.Errorf("a process peak of %d: %d outside, and known is %v", process, outside, known)
		}
	}
}
