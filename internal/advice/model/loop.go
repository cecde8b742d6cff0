package model

import (
	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// FitsCap replays the model once at the size of a cell, and reports whether that run fits under an allocator cap.
func (m Model) FitsCap(c proto.Cell, settings allocator.Settings, limit proto.Bytes) bool {
	p, err := m.Family.At(c.SeqLen, c.Batch, c.ChunkSize)
	return err == nil && !p.Replay(settings, allocator.ReplayOptions{Limit: allocator.Limit{Cap: int64(limit)}}).OOM
}

// Loop replays many inputs in one process, which loads its weights once and keeps its allocator cache between inputs.
type Loop struct{ series *allocator.Series }

// NewLoop returns a loop whose weights are loaded as in the given memory model.
func NewLoop(family *allocator.Family, batch, chunkSize int) Loop {
	return Loop{family.Series(batch, chunkSize)}
}

// Replay runs the inputs in the given order, in a new process.
func (l Loop) Replay(inputs []allocator.SeriesInput, o allocator.SeriesOptions) (allocator.SeriesResult, error) {
	return l.series.ReplayInputs(inputs, o)
}
