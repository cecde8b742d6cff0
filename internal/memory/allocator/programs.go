package allocator

import "github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"

// Allocator is the model of the caching allocator, driven call by call.
type Allocator = caching.Allocator

// New returns an allocator that holds nothing. deviceTotal is the card's total in bytes, or 0.
func New(set Settings, limit Limit, deviceTotal int64) *Allocator {
	return caching.New(set, limit, deviceTotal)
}

// Stats are the allocator's counters, named as in torch's memory_stats.
type Stats = caching.Stats

// Limit bounds the memory of a replay. The zero value bounds nothing.
type Limit = caching.Limit

// Program is a trace compiled for replay. It is immutable and safe for concurrent use.
type Program = caching.Program

// Compile checks a trace that was recorded without a limit, and turns it into a program.
func Compile(events []Event) (*Program, error) { return caching.Compile(events) }

// ErrTooMuchWork is returned for a trace that takes far more work than any real job's.
var ErrTooMuchWork = caching.ErrTooMuchWork

// Replay compiles a trace and runs it under other settings and a limit.
func Replay(events []Event, s Settings, l Limit) (ReplayResult, error) {
	return caching.Replay(events, s, l)
}

// ReplayOptions are the parts of a replay beyond its settings.
type ReplayOptions = caching.ReplayOptions

// ReplayResult says whether a replay ran out of memory, and gives its peaks.
type ReplayResult = caching.ReplayResult

// Peak is the moment of a run at which its tensors request the most bytes.
type Peak = caching.Peak

// Layout says which addresses the simulated driver hands out.
type Layout = caching.Layout

// LayoutDriver follows the recording, and then the CUDA driver's policy. The others show whether addresses matter.
const (
	LayoutDriver     = caching.LayoutDriver
	LayoutAscending  = caching.LayoutAscending
	LayoutDescending = caching.LayoutDescending
	LayoutReuse      = caching.LayoutReuse
)

// SelfCheck compiles a trace and replays it under the settings with which it was recorded.
func SelfCheck(events []Event, s Settings) (SelfCheckReport, error) {
	return caching.SelfCheck(events, s)
}

// SelfCheckReport counts the blocks that the model places elsewhere than the real allocator did.
type SelfCheckReport = caching.SelfCheckReport
