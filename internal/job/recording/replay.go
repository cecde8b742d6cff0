package recording

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// edgeMargin is how far memory outside the allocator moves from run to run. That
// close to an edge, a device or process quota has no certain outcome.
const edgeMargin = 16 * proto.MiB

// The values of Outcome.Outcome.
const (
	Fits         = "ok"
	OutOfMemory  = "oom"
	Undetermined = "undetermined"
)

// Outcome is what a run does under one quota: the document of `trace replay`.
type Outcome struct {
	Outcome     string   `json:"outcome"`
	PeakRes     int64    `json:"peak_reserved_bytes"`
	PeakAlloc   int64    `json:"peak_allocated_bytes"`
	Retries     int      `json:"num_alloc_retries"`
	OOMs        int      `json:"num_ooms"`
	SelfCheck   int      `json:"selfcheck_mismatches"`
	TriedBytes  int64    `json:"tried_bytes,omitempty"`
	MarginBytes int64    `json:"margin_bytes,omitempty"`
	Note        string   `json:"note,omitempty"`  // on the outcome
	Notes       []string `json:"notes,omitempty"` // on the settings
}

// Replay runs the recording under a quota; 0 is none.
func (r *Run) Replay(quota proto.Bytes, stop func() bool) (Outcome, error) {
	g := &r.gaps
	if g.mismatches > 0 {
		return r.outcomeFromSums(quota), nil
	}
	res := r.replayOnCard(r.limit(quota), stop)
	o := Outcome{Outcome: Fits, PeakRes: res.PeakReserved, PeakAlloc: res.PeakAllocated, Retries: res.Retries, OOMs: res.OOMs, TriedBytes: res.Tried, Notes: r.notes}
	if res.OOM {
		o.Outcome = OutOfMemory
	}
	if g.HeldBefore > g.use.Held { // the reconstructed start fills the free blocks too
		o.PeakAlloc = int64(g.use.Held)
	}
	if o.Note = r.Doubt(quota, res.OOM); o.Note != "" {
		o.Outcome = Undetermined
	} else if g.Before > 0 && !res.OOM {
		o.Notes = append(slices.Clone(o.Notes), g.describeStart()+"; the earlier part may have needed more")
	}
	if other := *r; r.likeliest != nil {
		if other.program = r.likeliest; other.replayUnder(r.limit(quota), stop).OOM != res.OOM {
			o.Outcome, o.Note = Undetermined, "it depends on whether the job called empty_cache() or the allocator retried, which the file does not say; "+recordAdvice
		}
	}
	if r.kind != proto.QuotaAllocator && quota > 0 {
		o.MarginBytes = int64(edgeMargin)
		for near := quota - edgeMargin; near <= quota+edgeMargin && o.Outcome != Undetermined; near += proto.DefaultStep {
			if near > 0 && r.replayUnder(r.limit(near), stop).OOM != res.OOM {
				o.Outcome = Undetermined
			}
		}
	}
	return o, checkStop(stop)
}

// Doubt says why the replayed outcome under a quota may not be the job's. It is
// empty if the recording proves that outcome.
func (r *Run) Doubt(quota proto.Bytes, oom bool) string {
	switch g, room := &r.gaps, quota-r.overhead; {
	case quota > 0 && room < g.HeldBefore && room >= g.use.Held:
		return g.describeStart() + ", which is more than the quota, so the earlier part may not fit; " + g.nextStep()
	case g.idle && g.refused == nil && !oom:
		return g.describeStart() + "; " + g.nextStep()
	case g.failed && !oom:
		return failedReason + "; " + g.nextStep()
	case g.refused != nil && !oom:
		return fmt.Sprintf("the request for %s that failed in the recorded run fits, but the rest of the job may need more; %s", g.refused.Asked, g.nextStep())
	}
	return ""
}

func (r *Run) limit(quota proto.Bytes) allocator.Limit {
	if quota == 0 || r.kind == proto.QuotaAllocator {
		return allocator.Limit{Cap: int64(quota)}
	}
	return allocator.Limit{Device: int64(max(quota-r.overhead, 1))}
}

func (r *Run) replayUnder(limit allocator.Limit, stop func() bool) allocator.ReplayResult {
	return r.program.Replay(r.wanted, allocator.ReplayOptions{Limit: limit, DeviceTotal: int64(r.Meta.DeviceTotal), Stop: stop})
}

// outcomeFromSums answers for a recording that the model does not reproduce.
func (r *Run) outcomeFromSums(quota proto.Bytes) Outcome {
	g, b := &r.gaps, r.boundsFromSums()
	o := Outcome{Outcome: Undetermined, Note: b.Reason, PeakRes: int64(g.use.Reserved), PeakAlloc: int64(g.use.Held), SelfCheck: g.mismatches}
	switch {
	case quota > 0 && quota-r.overhead < g.use.Held:
		o.Outcome, o.Note = OutOfMemory, fmt.Sprintf("tensors alone held %s at once", g.use.Held)
	case b.AtMost != nil && (quota == 0 || quota >= *b.AtMost):
		o.Outcome, o.Note = Fits, fmt.Sprintf("the allocator never asked for more than %s", g.use.Reserved)
	}
	return o
}

func checkStop(stop func() bool) error {
	if stop != nil && stop() {
		return allocator.ErrStopped
	}
	return nil
}
