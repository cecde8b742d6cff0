package child

import (
	"fmt"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// markPools gives the events of a trace their private pools.
func markPools(events []allocator.Event, pools *runner.Pools) error {
	for _, rows := range pools.Rows {
		if n := uint64(len(events)); rows.Start > n || rows.Length > n-rows.Start {
			return violation(fmt.Errorf("the trace is inconsistent: a private pool has %d events from event %d on, but the trace has only %d", rows.Length, rows.Start, n))
		}
		for i := range rows.Length {
			events[rows.Start+i].Pool = allocator.PoolOf(rows.Pool[0], rows.Pool[1])
		}
	}
	held := make([]allocator.PrivateSegment, len(pools.Segments))
	for i, s := range pools.Segments {
		held[i] = allocator.PrivateSegment{Addr: s.Start, Size: int64(s.Length), Pool: allocator.PoolOf(s.Pool[0], s.Pool[1])}
	}
	allocator.MarkPools(events, held)
	return nil
}
