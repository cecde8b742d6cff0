// Package memorymodel builds, stores and replays memory models, and decides whether to trust them.
//
// A memory model lists the allocations and frees that a job makes at any length and batch size. Package allocator
// fits one to recordings of a few sizes, and replays its allocations under a cap. This package chooses which
// recordings to fit, and which replays to make. Models come from a fleet's recordings, from `program build`, and from
// the built-in workloads.
//
// A model is checked as any regression is, against data that it has not seen: recordings are left out in turn, and
// a fleet trusts a model only if it predicts the boundaries that real runs found. Two invariants hold:
//
//   - A prediction comes with the highest boundary of any scenario that the recordings leave open, and caps cover that.
//   - Predictions depend only on the model and the question, so they are cached under the model's digest.
//
// The package reads no files and runs no job. Start reading at Build, then Replayer.Predict and Replayer.Trusts. File
// is the form in which the commands store a model.
package memorymodel

import (
	"fmt"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// NoLength stands in for the sequence length of a job whose inputs have no length, or always the same length.
const NoLength = 1

// Size is the sequence length, batch size and chunk size of a run. A chunk size of 0 means no chunking.
type Size struct {
	SeqLen int `json:"seq_len"`
	Batch  int `json:"batch"`
	Chunk  int `json:"chunk_size"`
}

// SizeOf returns the sequence length, batch size and chunk size of a job configuration.
func SizeOf(c proto.Cell) Size { return Size{c.SeqLen, c.Batch, c.ChunkSize} }

// String formats the size, like "length 256, batch 4". It omits a length or chunk size that the job lacks.
func (s Size) String() string {
	text := fmt.Sprintf("length %d", s.SeqLen)
	switch {
	case s.SeqLen == NoLength:
		text = fmt.Sprintf("batch %d", s.Batch)
	case s.Batch > 1:
		text += fmt.Sprintf(", batch %d", s.Batch)
	}
	if s.Chunk > 0 {
		text += fmt.Sprintf(" in chunks of %d", s.Chunk)
	}
	return text
}

// Model predicts a job's GPU allocations and frees at any input size. It is safe for concurrent use.
type Model struct {
	// Digest identifies the model in the cache of predictions. Without a digest, predictions are not cached.
	Digest proto.Digest
	Family *allocator.Family
	// Load, if set, supplies the Family to a Replayer, which calls it only for predictions that are not cached.
	Load func() (*allocator.Family, error)
	// Covers, if set, reports whether the model may be used for a job's length, batch size and chunk size.
	Covers func(proto.Cell) bool
}

// BuiltIn returns the model of a built-in workload, limited to the sizes that were compared with real runs.
func BuiltIn(w *workloads.Model) Model {
	return Model{Digest: w.Digest(), Family: w.Family(), Covers: func(c proto.Cell) bool { return w.Doubt(c.SeqLen, c.Batch, c.ChunkSize) == "" }}
}

func (m Model) covers(c proto.Cell) bool {
	if m.Covers != nil {
		return m.Covers(c)
	}
	_, err := m.Family.Domain(c.SeqLen, c.Batch, c.ChunkSize)
	return err == nil
}
