package family

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// lanesDoc has the stream of each lane and, where any is private, the pool of each.
type lanesDoc struct {
	Streams []int64  `json:"streams"`
	Pools   []PoolID `json:"pools,omitempty"`
}

func docOfLanes(lanes []lane) (d lanesDoc) {
	for _, l := range lanes {
		d.Streams = append(d.Streams, l.Handle)
		d.Pools = append(d.Pools, l.Pool)
	}
	if !slices.ContainsFunc(lanes, lane.Private) {
		d.Pools = nil
	}
	return d
}

func (d lanesDoc) lanes() ([]lane, error) {
	if len(d.Streams) > caching.MaxStreams || (d.Pools != nil && len(d.Pools) != len(d.Streams)) {
		return nil, fmt.Errorf("%d streams with %d pools", len(d.Streams), len(d.Pools))
	}
	var lanes []lane
	for i, handle := range d.Streams {
		l := lane{Handle: handle}
		if d.Pools != nil {
			l.Pool = d.Pools[i]
		}
		if slices.Contains(lanes, l) {
			return nil, fmt.Errorf("stream %d is named twice", handle)
		}
		lanes = append(lanes, l)
	}
	return lanes, nil
}
