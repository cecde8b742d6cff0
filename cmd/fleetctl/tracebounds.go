package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// verdict is what a recording says of the quotas that its run needs: the boundary,
// or, where Reason says why there is none, what it lies between.
type verdict struct {
	boundaryDocument
	// ByDefault is the boundary under the allocator's default settings, of a run that
	// was recorded under others.
	ByDefault proto.Bytes `json:"default_settings_boundary_bytes,omitempty"`
	Notes     []string    `json:"notes,omitempty"`
	bounds    *boundsDocument
}

// boundsDocument is the document of trace boundary for a recording that does not
// show the boundary. A null is not known.
type boundsDocument struct {
	Boundary   *proto.Bytes `json:"boundary_bytes"` // always null
	AtLeast    proto.Bytes  `json:"at_least_bytes"`
	AtMost     *proto.Bytes `json:"at_most_bytes"`
	BandsKnown bool         `json:"bands_known"`
	Reason     string       `json:"reason"`
	RecordNext string       `json:"record_next"`
	Refused    *refusal     `json:"refused,omitempty"`
	// Passes are allocator settings under which the refused request may have passed
	// with the quota that refused it, best first.
	Passes []passing `json:"settings_that_pass,omitempty"`
	Notes  []string  `json:"notes,omitempty"`
}

// passing is a setting with the least quota that serves a refused request under it.
type passing struct {
	Setting string      `json:"setting"`
	From    proto.Bytes `json:"from_bytes"`
}

// judge maps a recording, as far as it goes. checked comes first.
func (r *recorded) judge(ctx context.Context) (verdict, error) {
	v := verdict{Notes: slices.Clone(r.notes)}
	g := &r.gaps
	if g.Convolutions {
		v.Notes = append(v.Notes, "the run has convolutions, which take smaller workspaces where memory is short: it may pass with less than this")
	}
	if g.devices != "" {
		v.Notes = append(v.Notes, g.devices)
	}
	if g.unmodelled {
		v.bounds = r.outline(v.Notes)
		return v, nil
	}
	if g.pools {
		v.Notes = append(v.Notes, "the run has private pools (CUDA graphs, MemPool): they count in full for as long as the recording held them")
	}
	var err error
	if v.boundaryDocument, _, err = r.boundary(ctx); err != nil {
		return v, err
	}
	boundary, before := v.Boundary.Boundary, g.HeldBefore+proto.Bytes(r.overhead)
	switch {
	case g.refused != nil:
		b := &boundsDocument{AtLeast: boundary, Refused: g.refused, RecordNext: g.record(), Notes: v.Notes,
			Reason: g.refused.why()}
		if g.Before > 0 && boundary <= before {
			b.AtLeast = onGrid(g.use.Held)
		}
		b.Passes, err = r.passing(ctx)
		v.bounds = b
	case g.Before > 0 && boundary <= onGrid(before):
		v.bounds = r.outline(v.Notes)
	case g.Before > 0:
		v.Notes = append(v.Notes, fmt.Sprintf("%s; what ran before is not in the file, and counts only if it held more than %s for a while; %s", g.began(), mib(boundary), g.record()))
	}
	if v.bounds == nil && r.wanted == r.recorded && r.recorded != (allocator.Settings{}) {
		plain := *r
		plain.wanted = allocator.Settings{}
		d, _, err := plain.boundary(ctx)
		if err != nil {
			return v, err
		}
		v.ByDefault = d.Boundary.Boundary
	}
	return v, err
}

// onGrid rounds up to the step of quotas.
func onGrid(b proto.Bytes) proto.Bytes {
	return (b + 2*proto.MiB - 1) / (2 * proto.MiB) * (2 * proto.MiB)
}

// outline is what sums alone say of the quota.
func (r *recorded) outline(notes []string) *boundsDocument {
	g := &r.gaps
	b := &boundsDocument{AtLeast: onGrid(g.use.Held) + proto.Bytes(r.overhead), RecordNext: g.record(), Refused: g.refused, Notes: notes}
	if g.refused == nil && r.wanted == r.recorded {
		most := onGrid(g.use.Reserved) + proto.Bytes(r.overhead)
		b.AtMost = &most
	}
	switch {
	case g.unmodelled && g.Before == 0:
		b.Reason = "blocks lie elsewhere than the replay puts them, most likely in private pools that the file does not explain: " +
			"those of CUDA graphs that were deleted before it was written, or of torch.compile's graph trees"
		b.RecordNext = "write the snapshot while the graphs are alive, or let a fleet find the boundary by probes"
	case g.unmodelled:
		b.Reason = g.began() + ", and from that the replay does not find its way"
	default:
		b.Reason = g.began() + ", and it never needed more after that: how little would do is lost with what ran before"
	}
	return b
}

// passing are the settings that may have let the refused request pass: those that do
// so for the highest limit that can have refused it.
func (r *recorded) passing(ctx context.Context) ([]passing, error) {
	var out []passing
	for _, conf := range candidates() {
		set, err := allocator.ParseSettings(conf)
		if err != nil {
			return nil, err
		}
		if set == r.wanted {
			continue
		}
		other := *r
		other.wanted = set
		res := r.program.Replay(set, allocator.ReplayOptions{Limit: r.gaps.refused.limit(), DeviceTotal: r.total, Stop: endsWith(ctx)})
		if res.Stopped {
			return nil, allocator.ErrStopped
		}
		if res.OOM || set.Expandable && set.MaxSplit > 0 { // the last two together take whatever there is
			continue
		}
		d, _, err := other.boundary(ctx)
		if err != nil {
			return nil, fmt.Errorf("setting %q: %w", conf, err)
		}
		out = append(out, passing{conf, d.Boundary.Boundary})
	}
	slices.SortStableFunc(out, func(x, y passing) int { return cmp.Compare(x.From, y.From) })
	return out, nil
}

// settingsText says whether another setting would have helped.
func (b *boundsDocument) settingsText() string {
	low, high := b.Refused.From, b.Refused.To
	between := fmt.Sprintf("the limit that refused it lay between %s and %s", mib(low), mib(high))
	if low == high {
		between = "the limit that refused it was " + mib(low)
	}
	if len(b.Passes) == 0 {
		return "none of those that `trace what-if` compares would have let it pass; " + between
	}
	best := b.Passes[0]
	text := "PYTORCH_CUDA_ALLOC_CONF=" + best.Setting
	if best.From <= low {
		return text + " would have let this request pass under the same limit"
	}
	return fmt.Sprintf("%s lets this request pass from %s on; %s", text, mib(best.From), between)
}

// write shows a verdict to people. question is what was asked.
func (v *verdict) write(w io.Writer, question string) error {
	if b := v.bounds; b != nil {
		return b.write(w, question)
	}
	t := boundaryTable(w, v.Boundary)
	if v.ByDefault > 0 {
		t.row("by default", mib(v.ByDefault)+", under the allocator's default settings")
	}
	t.row("of", question)
	t.row("replays", fmt.Sprint(v.Replays))
	if v.Layout {
		t.row("note", "depends on the addresses that the driver hands out")
	}
	for _, note := range v.Notes {
		t.field("note", note)
	}
	return t.flush()
}

func (b *boundsDocument) write(w io.Writer, question string) error {
	t := newTable(w, "boundary", "not known from this recording")
	t.row("at least", mib(b.AtLeast))
	if b.AtMost != nil {
		t.row("at most", mib(*b.AtMost))
	}
	t.row("of", question)
	if b.Refused != nil {
		t.field("refused", b.Refused.text())
		t.field("settings", b.settingsText())
	}
	t.field("why", b.Reason)
	for _, note := range b.Notes {
		t.field("note", note)
	}
	t.field("next", b.RecordNext)
	return t.flush()
}
