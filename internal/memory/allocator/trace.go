package allocator

import "github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"

// Event is one entry of an allocator trace.
type Event = caching.Event

// Action is what happened in an Event.
type Action = caching.Action

// The actions of torch's traces. Alloc and FreeRequested are the job's own. The others are what the allocator did.
const (
	Alloc         = caching.Alloc
	FreeRequested = caching.FreeRequested
	FreeCompleted = caching.FreeCompleted
	SegmentAlloc  = caching.SegmentAlloc
	SegmentFree   = caching.SegmentFree
	SegmentMap    = caching.SegmentMap
	SegmentUnmap  = caching.SegmentUnmap
	OOM           = caching.OOM
	Snapshot      = caching.Snapshot
)

// ParseAction reads torch's name of an action.
func ParseAction(name string) (Action, error) { return caching.ParseAction(name) }

// PoolID names the private pool of a CUDA graph or a torch.cuda.MemPool; 0 is the default pool.
type PoolID = caching.PoolID

// PoolOf returns the pool that torch names by this pair of counters.
func PoolOf(graph, user int64) PoolID { return caching.PoolOf(graph, user) }

// PrivateSegment is a segment, or a run of mapped pages, of a private pool.
type PrivateSegment = caching.PrivateSegment

// MarkPools sets the Pool of events from the private segments that were held after the last of them.
func MarkPools(events []Event, held []PrivateSegment) { caching.MarkPools(events, held) }

// FindLive returns the indexes of the allocations that the events do not free, ascending.
func FindLive(events []Event) []int { return caching.FindLive(events) }

// FindOverlap returns the first event that allocates bytes which are in use, or -1.
func FindOverlap(events []Event) int { return caching.FindOverlap(events) }

// FindPeak returns the number of events after which tensors hold most, and how much that is. The first skip events
// count only by what they leave.
func FindPeak(events []Event, skip int) (end int, most int64) {
	return caching.FindPeak(events, skip)
}
