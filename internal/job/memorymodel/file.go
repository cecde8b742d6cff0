package memorymodel

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// MaxValue is the largest length or batch size that is recorded or predicted.
const MaxValue = 1 << 24

const (
	version = 1
	// maxFileSize is far above any model: that of ESMFold takes 9 kB.
	maxFileSize = 16 << 20
)

// File is a memory model as `program build` writes it, with what is known of its recordings.
type File struct {
	Version  int            `json:"version"`
	Workload proto.Workload `json:"workload"`
	Stack    proto.Stack    `json:"stack"`
	Origin   proto.Origin   `json:"origin,omitempty"`
	// Outside is the most that a recorded process held outside the allocator, 0 if
	// unknown. Total is the GPU's memory.
	Outside proto.Bytes       `json:"outside_allocator_bytes,omitempty"`
	Total   proto.Bytes       `json:"device_total_bytes,omitempty"`
	Family  *allocator.Family `json:"programs"`
	LeftOut []LeftOut         `json:"left_out,omitempty"`
	// Guessed lists what the dry runs behind the model did not know.
	Guessed []string `json:"guessed,omitempty"`
	// SmallWorkspaces is the room that their caps leave for guessed workspaces.
	SmallWorkspaces proto.Bytes `json:"small_workspaces_bytes,omitempty"`
	// Limited, if not nil, is why a model that was just built covers only the sizes between its recordings.
	Limited error `json:"-"`
}

// Replayable returns the model in the form that a Replayer takes.
func (m *File) Replayable() Model { return Model{Family: m.Family} }

// LeftOut compares the boundary of one recording with what the others predict for it.
type LeftOut struct {
	Size
	Predicted proto.Bytes `json:"predicted_bytes"`
	Recorded  proto.Bytes `json:"recorded_bytes"`
	// Error is relative, and positive where the prediction was too high.
	Error float64 `json:"relative_error"`
}

// String gives the error and both boundaries.
func (l LeftOut) String() string {
	return fmt.Sprintf("%+.1f %% on %s, left out as a test (predicted %d MiB, recorded %d MiB)", 100*l.Error, l.Size, l.Predicted/proto.MiB, l.Recorded/proto.MiB)
}

// DescribeErrors returns a line for each recording that was left out, or why there is none.
func DescribeErrors(tests []LeftOut) []string {
	if len(tests) == 0 {
		return []string{"not measured: record one more size, so that a run can be left out as a test"}
	}
	return lists.Map(tests, LeftOut.String)
}

// ShortInputRisk is why the recordings say nothing certain of shorter inputs.
const ShortInputRisk = "a job may run other code for short inputs, without chunks for example, and then need more"

// IsBelowRecordings reports whether a length is shorter than all that were recorded.
func (m *File) IsBelowRecordings(length int) bool {
	return !slices.ContainsFunc(m.Family.Domains(), func(d allocator.Domain) bool { return d.ShortestRecorded() <= length })
}

// DescribeRanges lists the sizes that the model covers.
func (m *File) DescribeRanges() []string {
	return append([]string{}, lists.Map(m.Family.Domains(), allocator.Domain.String)...)
}

// Write writes the model as one line of JSON.
func (m *File) Write(w io.Writer) error { return json.NewEncoder(w).Encode(m) }

// Read reads what Write wrote. name is for the errors.
func Read(in io.Reader, name string) (*File, error) {
	text, err := io.ReadAll(io.LimitReader(in, maxFileSize+1))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	if len(text) > maxFileSize {
		return nil, fmt.Errorf("%s is not a memory model: it is larger than %s", name, proto.Bytes(maxFileSize))
	}
	m := &File{}
	if err := json.Unmarshal(text, m); err != nil {
		return nil, fmt.Errorf("%s is not a memory model from `fleetctl program build`: %w", name, err)
	}
	switch {
	case m.Version == 0:
		return nil, fmt.Errorf("%s is not a memory model: it has no version; `fleetctl program build` writes one", name)
	case m.Version != version:
		return nil, fmt.Errorf("%s has format version %d, and this fleetctl reads version %d: build it again from the recordings", name, m.Version, version)
	case m.Family == nil:
		return nil, fmt.Errorf("%s is an incomplete memory model: build it again from the recordings", name)
	}
	return m, nil
}
