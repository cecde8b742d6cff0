package allocator

import "github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"

// Sweep compiles a trace and finds its outcome under every quota.
func Sweep(events []Event, o SweepOptions) (SweepResult, error) { return caching.Sweep(events, o) }

// SweepOptions says what to sweep over.
type SweepOptions = caching.SweepOptions

// LimitKind says which limit a sweep varies.
type LimitKind = caching.LimitKind

// A sweep varies either Limit.Cap, or Limit.Device plus an overhead.
const (
	SweepCap    = caching.SweepCap
	SweepDevice = caching.SweepDevice
)

// SweepResult has the outcomes under all quotas, and the boundary from which on all pass.
type SweepResult = caching.SweepResult

// Interval is a range of quotas under which a program takes the same path through the allocator.
type Interval = caching.Interval

// Band is a range of failing quotas between the lowest pass and the boundary.
type Band = caching.Band

// Budget limits the work of Program.Search.
type Budget = caching.Budget

// SearchResult is a sweep that may have left out some quotas.
type SearchResult = caching.SearchResult

// ErrUncapped is returned by a sweep whose settings refuse the job even without a limit.
var ErrUncapped = caching.ErrUncapped

// ErrStopped is returned when the caller's stop function has ended the work.
var ErrStopped = caching.ErrStopped

// ErrTooManyReplays is returned by a sweep that would take more than SweepOptions.MaxReplays.
var ErrTooManyReplays = caching.ErrTooManyReplays
