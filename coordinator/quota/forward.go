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
func (d *draft) findTiming() Timing {
	for _, r := range d.here {
		if run := r.Recording(); run != nil && run.Meters.ForwardSeconds > 0 && d.sameSettings(r) {
			return Timing{run.Meters.ForwardSeconds, d.GPU, d.Origin == proto.OriginSimulated}
		}
	}
	m, err := workloads.Open(d.Workload, d.Params)
	if err != nil || d.Origin == proto.OriginImported || m.Seconds(d.SeqLen, d.Batch, d.ChunkSize) == 0 {
		return Timing{}
	}
	return Timing{math.Round(100*m.Seconds(d.SeqLen, d.Batch, d.ChunkSize)) / 100, workloads.GPU, true}
}
