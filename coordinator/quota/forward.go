package quota

import (
	"math"

	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// Timing is how long one forward pass takes, without start-up and loading. It is empty where
// that is not known.
type Timing struct {
	ForwardSeconds float64 `json:"forward_seconds,omitempty"`
	// TimedOn is the GPU model that the time is of, which need not be the job's.
	TimedOn string `json:"timed_on,omitempty"`
	// TimeEstimated is whether the built-in time model gave it, and no run of this cell.
	TimeEstimated bool `json:"time_estimated,omitempty"`
}

// findTiming returns the time of the cell's own recording, or else the built-in estimate.
func (in *query) findTiming() Timing {
	for _, r := range in.here {
		if run := r.Recording(); run != nil && run.Meters.ForwardSeconds > 0 && in.sameSettings(r) {
			return Timing{run.Meters.ForwardSeconds, in.scope.subject.GPU, in.q.Origin == proto.OriginSimulated}
		}
	}
	m, err := workloads.Open(in.scope.subject.Workload, in.scope.subject.Params)
	if err != nil || in.q.Origin == proto.OriginImported || m.Seconds(in.q.SeqLen, in.q.Batch, in.scope.subject.ChunkSize) == 0 {
		return Timing{}
	}
	return Timing{math.Round(100*m.Seconds(in.q.SeqLen, in.q.Batch, in.scope.subject.ChunkSize)) / 100, workloads.GPU, true}
}
