package registry

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Increase says that jobs on a GPU model and driver need more memory than they used to, as after a firmware update.
// Answers add it to the results that are older, until those are measured again.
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
	// Largest is the earlier boundary of the workload's largest cell that was compared, and Weights the weights' part of it.
	Largest proto.Bytes `json:"largest_bytes,omitempty"`
	Weights proto.Bytes `json:"weights_bytes,omitempty"`
}

// Increases is a list that never changes. Its methods return other lists.
type Increases []Increase

// With returns the list with one more increase. Two for the same jobs and index become one, with the larger amounts.
func (list Increases) With(add Increase) Increases {
	at := slices.IndexFunc(list, func(i Increase) bool {
		i.Bytes, i.Largest, i.Weights = add.Bytes, add.Largest, add.Weights
		return i == add
	})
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
