package timeline

import (
	"errors"
	"fmt"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// Stretches is how many parts a run is cut into, each with the most that was held
// in it: more than a picture of it has columns.
const Stretches = 480

// ErrUnfaithful is returned for a recording that the allocator's model does not
// follow; nothing can be said of it under another quota.
var ErrUnfaithful = errors.New("the recording fails its self-check")

// Run is a recorded run that can be asked about. It is immutable and safe for
// concurrent use.
type Run struct {
	program  *allocator.Program
	recorded allocator.Settings
	total    int64
	ops      int // allocations and frees of the whole run
}

// Open checks a recording, made under the given settings on a card of so many
// bytes (0 = not known). stop, when not nil, ends the work.
func Open(events []allocator.Event, recorded allocator.Settings, total int64, stop func() bool) (*Run, error) {
	program, err := allocator.Compile(events)
	if err != nil {
		return nil, fmt.Errorf("read the run: %w", err)
	}
	check, err := program.SelfCheckUntil(recorded, stop)
	if err != nil {
		return nil, fmt.Errorf("check the run: %w", err)
	}
	if check.Mismatches > 0 {
		return nil, fmt.Errorf("%w: %d of %d allocations got another address in the replay; %s", ErrUnfaithful, check.Mismatches, check.Allocs, check.First)
	}
	return &Run{program: program, recorded: recorded, total: total, ops: program.Events()}, nil
}

// Recorded are the settings that the run was recorded under.
func (r *Run) Recorded() allocator.Settings { return r.recorded }

// Ops is how many allocations and frees the run makes.
func (r *Run) Ops() int { return r.ops }

// isOp is whether an event is the program's own; their number does not depend on
// the quota, so they are the picture's time.
func isOp(e allocator.Event) bool {
	return e.Action == allocator.Alloc || e.Action == allocator.FreeRequested
}

// Course is how a run goes under one quota.
type Course struct {
	allocator.ReplayResult
	// Allocated and Reserved are the most that was held in each stretch, up to the
	// one in which the run ended.
	Allocated, Reserved []int64
	// Flushes are the ops at which the allocator gave back what it did not use and
	// tried again, Ended is the op after which the run ended.
	Flushes []int
	Ended   int
	// Levels has Reserved exactly, as its changes. It is nil if there are more than a
	// picture can hold for each quota.
	Levels []Level
}

// Level is an amount that holds from an op on.
type Level struct {
	Op    int
	Bytes int64
}

const maxLevels = 2 * Stretches

// Under replays the run once. A quota of 0 is none.
func (r *Run) Under(set allocator.Settings, quota int64, stop func() bool) Course {
	c := Course{}
	var allocated, reserved int64
	c.ReplayResult = r.program.Replay(set, allocator.ReplayOptions{Limit: allocator.Limit{Cap: quota}, DeviceTotal: r.total, Stop: stop,
		Retried: func() { c.Flushes = append(c.Flushes, c.Ended) },
		Observe: func(e allocator.Event) {
			allocated, reserved = allocated+e.HeldChange(), reserved+e.ReservedChange()
			at := min(c.Ended*Stretches/max(1, r.ops), Stretches-1)
			if isOp(e) {
				if n := len(c.Levels); n == 0 || n <= maxLevels && c.Levels[n-1].Bytes != reserved {
					c.Levels = append(c.Levels, Level{c.Ended, reserved})
				}
				c.Ended++
			}
			for len(c.Reserved) <= at {
				c.Allocated, c.Reserved = append(c.Allocated, allocated), append(c.Reserved, reserved)
			}
			c.Allocated[at], c.Reserved[at] = max(c.Allocated[at], allocated), max(c.Reserved[at], reserved)
		}})
	if len(c.Levels) > maxLevels {
		c.Levels = nil
	}
	return c
}
