// Package model builds and replays memory models, and decides whether to trust them. A memory model
// lists the allocations and frees that a job makes at any length and batch size. It comes from a
// fleet's recordings, from `program build`, or from the built-in workloads. Package allocator does
// the fitting and simulates PyTorch's allocator. This package reads no files and runs no job.
//
// Start reading at Build, then Replayer.Predict and Replayer.Trusts.
package model

import (
	"fmt"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// NoLength is the length of a job that has none, or whose length never changes.
const NoLength = 1

// Size is what a job's memory depends on. Chunk 0 is no chunking.
type Size struct {
	SeqLen int `json:"seq_len"`
	Batch  int `json:"batch"`
	Chunk  int `json:"chunk_size"`
}

// SizeOf returns the size of a cell.
func SizeOf(c proto.Cell) Size { return Size{c.SeqLen, c.Batch, c.ChunkSize} }

// String names the size without the parts that a job does not have.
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

// Model is a memory model. It is safe for concurrent use.
type Model struct {
	// Digest names the model in the cache of answers. Without a digest, answers are not cached.
	Digest proto.Digest
	Family *allocator.Family
	// Covers, if set, limits the cells that the model answers for.
	Covers func(proto.Cell) bool
}

// BuiltIn returns the model of a built-in workload, limited to the sizes that were compared with real runs.
func BuiltIn(w *workloads.Model) Model {
	return Model{w.Digest(), w.Family(), func(c proto.Cell) bool { return w.Doubt(c.SeqLen, c.Batch, c.ChunkSize) == "" }}
}

// covers reports whether the model answers for the length, batch and chunk size of a cell.
func (m Model) covers(c proto.Cell) bool {
	if m.Covers != nil {
		return m.Covers(c)
	}
	_, err := m.Family.Domain(c.SeqLen, c.Batch, c.ChunkSize)
	return err == nil
}
