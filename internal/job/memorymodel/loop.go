package memorymodel

import (
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// FitsCap simulates one run at the given input size, and reports whether it fits under an allocator memory limit.
func (m Model) FitsCap(c proto.Cell, settings allocator.Settings, limit proto.Bytes) bool {
	p, err := m.Family.At(c.SeqLen, c.Batch, c.ChunkSize)
	return err == nil && !p.Replay(settings, allocator.ReplayOptions{Limit: allocator.Limit{Cap: int64(limit)}}).OOM
}

// Loop returns a simulated process that loads the model's weights once, and keeps its allocator cache between inputs.
func (m Model) Loop(batch, chunkSize int) *allocator.Series { return m.Family.Series(batch, chunkSize) }
