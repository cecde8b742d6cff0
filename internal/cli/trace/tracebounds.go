package trace

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/proto"
)

// Verdict is what a recording says of the quotas that its run needs: the boundary,
// or, where Reason says why there is none, what it lies between.
type Verdict struct {
	BoundaryDocument
	// ByDefault is the boundary under the allocator's default settings, of a run that
	// was recorded under others.
	ByDefault proto.Bytes `json:"default_settings_boundary_bytes,omitempty"`
	Notes     []string    `json:"notes,omitempty"`
	Bounds    *boundsDocument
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
func (r *Recorded) judge(ctx context.Context) (Verdict, error) {
	v := Verdict{Notes: slices.Clone(r.Notes)}
	g := &r.gaps
	if g.Convolutions {
		v.Notes = append(v.Notes, "the run has convolutions, which take smaller workspaces where memory is short: it may pass with less than this")
	}
	if g.devices != "" {
		v.Notes = append(v.Notes, g.devices)
	}
	if g.unmodelled {
		v.Bounds = r.outline(v.Notes)
		return v, nil
	}
	if g.pools {
		v.Notes = append(v.Notes, "the run has private pools (CUDA graphs, MemPool): they count in full for as long as the recording held them")
	}
	var err error
	if v.BoundaryDocument, _, err = r.Boundary(ctx); err != nil {
		return v, err
	}
	boundary, before := v.Boundary.Boundary, g.HeldBefore+proto.Bytes(r.Overhead)
	switch {
	case g.refused != nil:
		b := &boundsDocument{AtLeast: boundary, Refused: g.refused, RecordNext: g.record(), Notes: v.Notes,
			Reason: g.refused.why()}
		if g.Before > 0 && boundary <= before {
			b.AtLeast = onGrid(g.use.Held)
		}
		b.Passes, err = r.passing(ctx)
		v.Bounds = b
	case g.Before > 0 && boundary <= onGrid(before):
		v.Bounds = r.outline(v.Notes)
	case g.Before > 0:
		v.Notes = append(v.Notes, fmt.Sprintf("%s; what ran before is not in the file, and counts only if it held more than %s for a while; %s", g.began(), cli.MiB(boundary), g.record()))
	}
	if v.Bounds == nil && r.wanted == r.recorded && r.recorded != (allocator.Settings{}) {
		plain := *r
		plain.wanted = allocator.Settings{}
		d, _, err := plain.Boundary(ctx)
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
func (r *Recorded) outline(notes []string) *boundsDocument {
	g := &r.gaps
	b := &boundsDocument{AtLeast: onGrid(g.use.Held) + proto.Bytes(r.Overhead), RecordNext: g.record(), Refused: g.refused, Notes: notes}
	if g.refused == nil && r.wanted == r.recorded {
		most := onGrid(g.use.Reserved) + proto.Bytes(r.Overhead)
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
func (r *Recorded) passing(ctx context.Context) ([]passing, error) {
	var out []passing
	for _, conf := range Candidates() {
		set, err := allocator.ParseSettings(conf)
		if err != nil {
			return nil, err
		}
		if set == r.wanted {
			continue
		}
		other := *r
		other.wanted = set
		res := r.Program.Replay(set, allocator.ReplayOptions{Limit: r.gaps.refused.limit(), DeviceTotal: r.Total, Stop: endsWith(ctx)})
		if res.Stopped {
			return nil, allocator.ErrStopped
		}
		if res.OOM || set.Expandable && set.MaxSplit > 0 { // the last two together take whatever there is
			continue
		}
		d, _, err := other.Boundary(ctx)
		if err != nil {
			return nil, fmt.Errorf("setting %q: %w", conf, err)
		}
		out = append(out, passing{conf, d.Boundary.Boundary})
	}
	slices.SortStableFunc(out, func(x, y passing) int { return cmp.Compare(x.From, y.From) })
	return out, nil
}

// SettingsText says whether another setting would have helped.
func (b *boundsDocument) SettingsText() string {
	low, high := b.Refused.From, b.Refused.To
	between := fmt.Sprintf("the limit that refused it lay between %s and %s", cli.MiB(low), cli.MiB(high))
	if low == high {
		between = "the limit that refused it was " + cli.MiB(low)
	}
	if len(b.Passes) == 0 {
		return "none of those that `trace what-if` compares would have let it pass; " + between
	}
	best := b.Passes[0]
	text := "PYTORCH_CUDA_ALLOC_CONF=" + best.Setting
	if best.From <= low {
		return text + " would have let this request pass under the same limit"
	}
	return fmt.Sprintf("%s lets this request pass from %s on; %s", text, cli.MiB(best.From), between)
}

// write shows a verdict to people. question is what was asked.
func (v *Verdict) write(w io.Writer, question string) error {
	if b := v.Bounds; b != nil {
		return b.write(w, question)
	}
	t := cli.BoundaryTable(w, v.Boundary)
	if v.ByDefault > 0 {
		t.Row("by default", cli.MiB(v.ByDefault)+", under the allocator's default settings")
	}
	t.Row("of", question)
	t.Row("replays", fmt.Sprint(v.Replays))
	if v.Layout {
		t.Row("note", "depends on the addresses that the driver hands out")
	}
	for _, note := range v.Notes {
		t.Field("note", note)
	}
	return t.Flush()
}

func (b *boundsDocument) write(w io.Writer, question string) error {
	t := cli.NewTable(w, "boundary", "not known from this recording")
	t.Row("at least", cli.MiB(b.AtLeast))
	if b.AtMost != nil {
		t.Row("at most", cli.MiB(*b.AtMost))
	}
	t.Row("of", question)
	if b.Refused != nil {
		t.Field("refused", b.Refused.Text())
		t.Field("settings", b.SettingsText())
	}
	t.Field("why", b.Reason)
	for _, note := range b.Notes {
		t.Field("note", note)
	}
	t.Field("next", b.RecordNext)
	return t.Flush()
}
