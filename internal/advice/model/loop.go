package model

import (
	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// FitsCap simulates one run at the given input size, and reports whether it fits under an allocator memory limit.
func (m Model) FitsCap(c proto.Cell, settings allocator.Settings, limit proto.Bytes) bool {
	p, err := m.Family.At(c.SeqLen, c.Batch, c.ChunkSize)
	return err == nil && !p.Replay(settings, allocator.ReplayOptions{Limit: allocator.Limit{Cap: int64(limit)}}).OOM
}

// Loop simulates a process that loads its weights once and keeps its allocator cache from one input to the next.
type Loop struct{ series *allocator.Series }

// NewLoop returns a Loop that first loads the weights that the given memory model describes.
func NewLoop(family *allocator.Family, batch, chunkSize int) Loop {
	return Loop{family.Series(batch, chunkSize)}
}

// Replay simulates a fresh process that runs the inputs in the given order.
func (l Loop) Replay(inputs []allocator.SeriesInput, o allocator.SeriesOptions) (allocator.SeriesResult, error) {
	return l.series.ReplayInputs(inputs, o)
}
