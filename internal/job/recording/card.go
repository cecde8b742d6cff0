package recording

import (
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/proto"
)

// roomOnCard returns what the recorded card leaves the allocator. It is not positive if the card is not known.
func (r *Run) roomOnCard() proto.Bytes {
	if r.outside == nil {
		return r.Meta.DeviceTotal
	}
	return r.Meta.DeviceTotal - *r.outside
}

// peakOnCard lowers a replayed peak to what the recorded card can hold.
func (r *Run) peakOnCard(peak int64, boundary proto.Bytes) int64 {
	return int64(replay.PeakOnCard(proto.Bytes(peak), boundary, r.roomOnCard()))
}

// noRetryOnCard returns 0 for a no-retry quota that the cache has driven beyond the recorded card.
func (r *Run) noRetryOnCard(b proto.Boundary) proto.Bytes {
	card := r.Meta.DeviceTotal
	jobFits := b.Boundary <= card
	if jobFits && b.NoRetry > card {
		return 0
	}
	return b.NoRetry
}

// replayOnCard replays the run under a limit. Where only its cache outgrows the recorded card, the card is the limit.
func (r *Run) replayOnCard(limit allocator.Limit, stop func() bool) allocator.ReplayResult {
	result := r.replayUnder(limit, stop)
	room := int64(r.roomOnCard())
	exceedsCard := room > 0 && result.PeakReserved > room
	if result.OOM || !exceedsCard {
		return result
	}
	limit.Device = room
	onCard := r.replayUnder(limit, stop)
	if onCard.OOM {
		return result
	}
	return onCard
}
