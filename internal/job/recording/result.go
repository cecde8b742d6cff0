package recording

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// Result is what a recording proves: the job's boundary, or Bounds on it.
type Result struct {
	Boundary
	// ByDefault is the boundary under default settings, if others were recorded.
	ByDefault proto.Bytes `json:"default_settings_boundary_bytes,omitempty"`
	Notes     []string    `json:"notes,omitempty"`
	Advice
	// Bounds is set if Boundary is not the job's.
	Bounds *Bounds `json:"-"`
}

// Bounds is what an incomplete recording proves.
type Bounds struct {
	AtLeast    proto.Bytes  `json:"at_least_bytes"`
	AtMost     *proto.Bytes `json:"at_most_bytes"` // nil if unknown
	Reason     string       `json:"reason"`
	RecordNext string       `json:"record_next"`
	Refused    *Refusal     `json:"refused,omitempty"`
	// Failed says that the job ended with an error other than a refused request.
	Failed bool `json:"job_failed,omitempty"`
	// Passes are the settings that may have served the refused request, best first.
	Passes []Passing `json:"settings_that_pass,omitempty"`
}

// Exact reports whether the recording shows the boundary.
func (r *Result) Exact() bool { return r.Bounds == nil }

// Least returns the boundary, or its lower bound.
func (r *Result) Least() proto.Bytes {
	if r.Exact() {
		return r.Boundary.Boundary.Boundary
	}
	return r.Bounds.AtLeast
}

// Document returns the value that `trace boundary --json` prints.
func (r *Result) Document() any {
	if r.Exact() {
		return r
	}
	return struct {
		Boundary   *proto.Bytes `json:"boundary_bytes"`
		BandsKnown bool         `json:"bands_known"`
		*Bounds
		Notes []string `json:"notes,omitempty"`
		Advice
	}{Bounds: r.Bounds, Notes: r.Notes, Advice: r.Advice}
}

// Analyze returns the boundary or its bounds, with advice.
func (r *Run) Analyze(stop func() bool) (Result, error) {
	res, err := r.FindBoundary(stop)
	switch {
	case err != nil:
		return res, err
	case r.gaps.refused != nil && r.gaps.mismatches == 0:
		if res.Bounds.Passes, err = r.findPassing(stop); err != nil {
			return res, err
		}
	case res.Exact() && r.wanted == r.recorded && r.recorded != (allocator.Settings{Ties: r.recorded.Ties}):
		plain := *r
		plain.wanted = allocator.Settings{Ties: r.recorded.Ties}
		if b, _, err := plain.Sweep(stop); err == nil {
			res.ByDefault = b.Boundary.Boundary
		}
	}
	res.Advice, err = r.advise(&res, stop)
	return res, err
}

// FindBoundary is Analyze without the advice and the answers for other settings.
func (r *Run) FindBoundary(stop func() bool) (Result, error) {
	g := &r.gaps
	res := Result{Notes: slices.Concat(r.notes, g.notes)}
	if g.mismatches > 0 {
		res.Bounds = r.boundsFromSums()
		return res, nil
	}
	var err error
	if res.Boundary, _, err = r.Sweep(stop); err != nil {
		return res, err
	}
	if note := res.describeSampling(); note != "" {
		res.Notes = append(res.Notes, note)
	}
	if res.Bounds = r.BoundsFor(res.Least()); res.Exact() && g.Before > 0 {
		res.Notes = append(res.Notes, fmt.Sprintf("%s; this assumes that the earlier part needed no more than %s", g.describeStart(), res.Least()))
	}
	return res, nil
}

// BoundsFor returns what a replayed boundary proves about the job; nil if it is exact.
func (r *Run) BoundsFor(boundary proto.Bytes) *Bounds {
	b, early := r.boundsFromSums(), r.peakedBeforeStart(boundary)
	if b.Refused == nil && !b.Failed && !early {
		return nil
	}
	if b.Refused != nil {
		b.Reason = b.Refused.reason()
	}
	if !early {
		b.AtLeast = boundary
	}
	return b
}

// peakedBeforeStart reports whether a replayed boundary only reflects the memory that
// was reserved before the history began.
func (r *Run) peakedBeforeStart(boundary proto.Bytes) bool {
	g := &r.gaps
	return g.Before > 0 && (g.use.Reserved <= g.HeldBefore || boundary <= roundUp(g.HeldBefore+r.overhead))
}

// boundsFromSums bounds the boundary by the recorded peaks, without replay.
func (r *Run) boundsFromSums() *Bounds {
	g := &r.gaps
	b := &Bounds{AtLeast: roundUp(g.use.Held) + r.overhead, RecordNext: g.nextStep(), Refused: g.refused, Failed: g.failed}
	if g.refused == nil && !g.failed && !g.idle && r.wanted == r.recorded {
		b.AtMost = new(r.safePeak() + r.overhead)
	}
	switch {
	case g.failed:
		b.Reason = failedReason
	case g.idle:
		b.Reason = g.describeStart()
	case r.Unexplained() && g.refused != nil:
		b.Reason = g.refused.reason()
	case r.Unexplained():
		b.Reason, b.RecordNext = g.unexplained, certifyAdvice
	case g.mismatches == 0:
		b.Reason = g.describeStart() + "; the recorded part needs no more than that, so the minimum is unknown"
	case g.Before > 0:
		b.Reason = g.describeStart() + ", and that state cannot be reconstructed exactly"
	default:
		b.Reason = "the replay does not match the recording, probably because of private pools that the file does not list (deleted CUDA graphs, or torch.compile's graph trees)"
		b.RecordNext = "write the snapshot while the graphs are alive, or let a fleet find the boundary with test runs"
	}
	return b
}
