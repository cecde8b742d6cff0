package recording

import (
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// A new release of torch may change its allocator. Its recordings then cannot be replayed,
// but they still prove that the job passes under a cap that refuses it nothing.

const certifyAdvice = "`fleetctl measure --certify -- COMMAND` finds the boundary with real runs"

// acceptUnexplained keeps a recording that no known rule explains, unless no allocator at
// all can have made it.
func (r *Run) acceptUnexplained(report allocator.SelfCheckReport) error {
	if at := allocator.FindOverlap(r.events); at >= 0 {
		return unusablef("the recording fails its self-check and is damaged: event %d allocates memory that is already in use; record the job again", at)
	}
	r.gaps.unexplained = describeUnexplained(r.Meta.Stack.Torch, fmt.Sprintf("%d mismatches in the self-check", report.Mismatches))
	return nil
}

// FromPeaks returns a run that knows only the peaks of a recording, for a job whose torch
// writes events or settings that this build cannot read. The recording may lack events.
func FromPeaks(rec *trace.Recording, cause error) *Run {
	r := &Run{Meta: rec.Meta, hints: readHints(rec.Meta), question: question{kind: proto.QuotaAllocator}}
	r.program, _ = allocator.Compile(nil) // no event can be wrong
	use := trace.UseOf(rec.Events, rec.Missing)
	use.Reserved = max(use.Reserved, rec.Meta.PeakReserved)
	if whole := len(rec.Events) > 0 && rec.Missing.Before == 0; !whole && strings.Contains(r.Conf(), expandable) {
		// A cap counts a whole request on top of the reserved pages, and the largest is not known.
		use.Reserved += rec.Meta.PeakAllocated
	}
	if use.Held == 0 {
		use.Held = rec.Meta.PeakAllocated
	}
	r.gaps = gaps{use: use, mismatches: 1, unexplained: describeUnexplained(rec.Meta.Stack.Torch, cause.Error())}
	return r
}

func describeUnexplained(torch, detail string) string {
	if allocator.IsNewerTorch(torch) {
		return fmt.Sprintf("torch %s is newer than this fleetctl, and no known allocator rule explains its recording (%s), so the cap is based on the recorded peak", torch, detail)
	}
	return fmt.Sprintf("no known allocator rule explains the recording (%s), so the cap is based on the recorded peak", detail)
}

// Unexplained reports whether no known allocator rule reproduces the recording.
func (r *Run) Unexplained() bool { return r.gaps.unexplained != "" }

// safePeak returns a cap under which the job does exactly what was recorded.
func (r *Run) safePeak() proto.Bytes {
	peak := r.gaps.use.Reserved
	if r.Unexplained() && r.recorded.GCThreshold > 0 { // under a lower cap, garbage collection would start
		peak = proto.Bytes(float64(peak)/r.recorded.GCThreshold) + 1
	}
	return roundUp(peak)
}
