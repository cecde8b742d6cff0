package registry

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Increase says that jobs on a GPU model and driver need more memory than they used to, as after a firmware update or
// with larger weights. Answers add it to the results that are older, and distrust those until they are measured again.
type Increase struct {
	Origin proto.Origin `json:"origin"`
	GPU    string       `json:"gpu"`
	Driver string       `json:"driver"`
	// Workload is set if that workload needs more inside the allocator. Otherwise every job needs more outside it:
	// only release 0.6.0 stored such increases, and they count where a run or a GPU has no baseline.
	Workload string `json:"workload,omitempty"`
	// Index is the raft index from which runs include the increase.
	Index uint64      `json:"index"`
	Bytes proto.Bytes `json:"bytes"`
	// Largest is the earlier boundary of the workload's largest cell that was compared. Above it, the increase follows
	// a line that is 0 at Weights. Those are the job's own, or less if they have grown too.
	Largest proto.Bytes `json:"largest_bytes,omitempty"`
	Weights proto.Bytes `json:"weights_bytes,omitempty"`
	// Run is zero unless the run of a cell showed that the job has grown.
	Run GrownRun `json:"run,omitzero"`
	// ForSteps says that the workload may need more by an unknown amount, since its older recordings do not show which
	// sizes its steps have reached. Bytes is 0 then.
	ForSteps bool `json:"for_steps,omitempty"`
}

// GrownRun is a run that contradicted earlier ones of its job.
type GrownRun struct {
	Task   proto.TaskID `json:"task"`
	SeqLen int          `json:"seq_len"`
	Batch  int          `json:"batch"`
	// Sweep was the job's newest at the time.
	Sweep proto.MatrixID `json:"sweep,omitempty"`
}

// HasRun reports whether the increase names the run that showed it.
func (i Increase) HasRun() bool { return i.Run != GrownRun{} }

// isSameEvent reports whether two increases differ at most in their amounts.
func (i Increase) isSameEvent(other Increase) bool {
	isOnSameGPUs := i.Origin == other.Origin && i.GPU == other.GPU && i.Driver == other.Driver
	return isOnSameGPUs && i.Workload == other.Workload && i.Index == other.Index
}

// Increases is a list that never changes. Its methods return other lists.
type Increases []Increase

// With returns the list with one more increase. Two for the same jobs and index become one, with the larger amounts.
func (list Increases) With(add Increase) Increases {
	at := slices.IndexFunc(list, add.isSameEvent)
	if at < 0 {
		return append(slices.Clip(list), add)
	}
	list = slices.Clone(list)
	known := &list[at]
	if known.Bytes = max(known.Bytes, add.Bytes); add.Largest > known.Largest {
		known.Largest, known.Weights = add.Largest, add.Weights
	}
	return list
}

// IsSame reports whether two lists are one and the same, without a look at their items.
func (list Increases) IsSame(other Increases) bool {
	return len(list) == len(other) && (len(list) == 0 || &list[0] == &other[0])
}

// HasSameEvents reports whether two lists differ at most in their amounts, so that they outdate the same results.
func (list Increases) HasSameEvents(other Increases) bool {
	return slices.EqualFunc(list, other, Increase.isSameEvent)
}

// NewestOf returns the last increase of a cell's own workload, on its GPU model and driver. It may be zero.
func (list Increases) NewestOf(origin proto.Origin, c *proto.Cell) (newest Increase) {
	for _, i := range list {
		isOnPool := i.Driver == c.Driver && i.GPU == c.GPU && i.Origin == origin
		if isOnPool && i.Workload == c.Workload.Name && i.Index > newest.Index {
			newest = i
		}
	}
	return newest
}

// LastGrownRun returns the run of the last increase that names one. It is zero if none does.
func (list Increases) LastGrownRun() GrownRun {
	for _, i := range slices.Backward(list) {
		if i.HasRun() {
			return i.Run
		}
	}
	return GrownRun{}
}

// Outdate reports whether a record's answers rest on runs from before an increase of its workload.
func (list Increases) Outdate(r *Record) bool {
	if len(list) == 0 {
		return false
	}
	since := r.InForce().MeasuredSince()
	return since > 0 && since < list.NewestOf(r.Key.Origin, &r.Cell).Index
}

// Void reports whether a record is a check run that tests results from before an increase of its workload. Whether it
// passed or missed then says nothing about today's answers.
func (list Increases) Void(r *Record) bool {
	if r.Check == nil {
		return false
	}
	since := r.testsSince()
	return since > 0 && since < list.NewestOf(r.Key.Origin, &r.Cell).Index
}

// Keep returns the increases that pass a test.
func (list Increases) Keep(test func(Increase) bool) Increases { return lists.Keep(list, test) }

// For returns the increases that apply to a workload on a GPU model and driver.
func (list Increases) For(origin proto.Origin, gpu, driver, workload string) Increases {
	return list.Keep(func(i Increase) bool {
		return i.Origin == origin && i.GPU == gpu && i.Driver == driver && (i.Workload == "" || i.Workload == workload)
	})
}

// Since returns the increases that a run with this raft index does not include.
func (list Increases) Since(index uint64) Increases {
	return list.Keep(func(i Increase) bool { return i.Index > index })
}

// Outside returns the sum of the increases outside the allocator.
func (list Increases) Outside() (sum proto.Bytes) {
	for _, i := range list {
		if i.Workload == "" {
			sum += i.Bytes
		}
	}
	return sum
}

// Inside returns the sum of the increases inside the allocator, for a job with this boundary. For a job that is
// larger than every compared cell, they grow with the memory beyond the weights.
func (list Increases) Inside(boundary proto.Bytes) (sum proto.Bytes) {
	for _, i := range list {
		switch {
		case i.Workload == "":
		case boundary > i.Largest && i.Largest > i.Weights:
			sum += proto.Bytes(float64(i.Bytes) * float64(boundary-i.Weights) / float64(i.Largest-i.Weights))
		default:
			sum += i.Bytes
		}
	}
	return sum
}
