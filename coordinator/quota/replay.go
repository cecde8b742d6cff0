package quota

import (
	"errors"
	"fmt"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/replay"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// replayer replays recordings and memory models for a query, on a grid of quotas.
type replayer struct {
	*query
	step proto.Bytes
}

func (d *draft) newReplayer() replayer { return replayer{&d.query, d.Step} }

// settings are the question's allocator settings; false where the model does not
// know them, which is then noted once.
func (in *query) settings() (allocator.Settings, bool) {
	r, err := in.scope.reading()
	return r.Settings, err == nil
}

func (in *query) expandable() bool {
	set, ok := in.settings()
	return ok && set.Expandable
}

// fromRecording replays a recording of this length and batch, made under any
// quota kind and any allocator settings, under the asked ones.
func (d *draft) fromRecording() bool {
	if d.Library.Recording == nil {
		return false
	}
	for _, r := range d.here {
		run := r.Recording()
		if run == nil || run.Trace == nil || run.Trace.Digest == "" {
			continue
		}
		recorded, err := allocator.SettingsFromEnv(r.Cell.AllocatorEnv())
		if err != nil || !d.canReplay() {
			continue
		}
		said, err := d.newReplayer().replayRecording(run.Trace.Digest, recorded)
		if err != nil {
			d.note("the recording of %s could not be read: %v", r.Cell, err)
			continue
		}
		if d.takeReplay(said, false) {
			d.Basis, d.Torch = BasisRecording, run.Stack.Torch
			d.Evidence = append([]Evidence{{What: "recording", Cell: r.Cell.String(), ID: r.Key.Cell, State: r.State(), Trace: run.Trace.Digest, Bytes: d.Survive,
				Index: run.Index, AgeSeconds: d.age(run.AppliedTime), Detail: "replayed with these settings"}}, d.Evidence...)
			return true
		}
	}
	return false
}

// program returns the memory model for a batch size; nil if there is none.
func (in replayer) program(batch int) *registry.Program {
	if m := in.scope.model; m != nil {
		return &registry.Program{Digest: m.Digest(), Tested: "built in"}
	}
	if in.Library.Family == nil {
		return nil
	}
	cell := in.scope.cell(in.q, in.step)
	cell.Batch = batch
	return in.newestProgram(cell)
}

// family reads a memory model that program returned.
func (in *query) family(p *registry.Program) (*allocator.Family, error) {
	if m := in.scope.model; m != nil {
		return m.WithPadding().Family(), nil // a batch of real proteins has unequal lengths
	}
	return in.Library.Family(p.Digest)
}

// fromProgram replays what a run of this length and batch would do.
func (d *draft) fromProgram() bool {
	cell := d.scope.cell(d.q, d.Step)
	p := d.newReplayer().program(cell.Batch)
	if p == nil {
		return false
	}
	if p.Stale != "" {
		d.note("the memory model is stale (%s) and was not used", p.Stale)
		return false
	}
	if !p.Covers(cell) || !d.canReplay() {
		return false
	}
	source := replay.Source{Digest: p.Digest, SeqLen: cell.SeqLen, Batch: cell.Batch, ChunkSize: cell.ChunkSize}
	said, err := d.newReplayer().replay(source, replay.Question{}, func() (*allocator.Program, error) {
		family, err := d.Library.Family(p.Digest)
		if err != nil {
			return nil, err
		}
		settings, _ := d.settings()
		return family.AtWorst(cell.SeqLen, cell.Batch, cell.ChunkSize, allocator.SweepOptions{Settings: settings})
	})
	if err != nil && !errors.Is(err, allocator.ErrOutOfDomain) {
		d.note("the memory model could not be read: %v", err)
	}
	if err != nil || !d.takeReplay(said, true) {
		return false
	}
	d.Basis = BasisProgram
	d.Evidence = append([]Evidence{{What: "program", Program: p.Digest, Bytes: d.Survive, Index: p.Index, AgeSeconds: d.age(p.Set),
		Detail: fmt.Sprintf("built from %s (%s), replayed with these settings", recordings(len(p.Inputs)), p.Tested)}}, d.Evidence...)
	d.Torch = d.scope.torch()
	for _, piece := range p.Domains {
		if piece.Holds(cell) {
			d.Domain = &proto.Domain{SeqLen: piece.SeqLen, Batch: piece.Batch}
		}
	}
	return true
}

// recordings counts them, where the program says of which it was made.
func recordings(n int) string {
	if n == 0 {
		return "recordings"
	}
	return fmt.Sprintf("%d recordings", n)
}

// canReplay is whether a replay can answer the question; the reason against is noted.
func (d *draft) canReplay() bool {
	if _, ok := d.settings(); !ok {
		return false
	}
	if d.q.limitsProcess() && d.outside.recordings == 0 {
		d.note("no recording shows how much memory the process uses outside PyTorch, which a %s quota counts", d.q.Kind)
		return false
	}
	return true
}

// replay holds a program against every quota of the question's kind and settings,
// unless the answer was kept. It fails as read does, or with allocator.ErrStopped.
func (in replayer) replay(of replay.Source, q replay.Question, read func() (*allocator.Program, error)) (proto.Prediction, error) {
	settings, _ := in.settings()
	q.Cell.QuotaKind, q.Settings, q.Overhead, q.Step = in.q.Kind, &settings, in.outside.most, in.step
	key, keep := q.Key(of)
	if keep = keep && in.Library.Answers != nil; keep {
		if p, ok := in.Library.Answers.Known(key); ok {
			return p, nil
		}
	}
	program, err := read()
	if err != nil {
		return proto.Prediction{}, err
	}
	p, err := replay.Predict(program, q, func() bool { return in.Stop != nil && in.Stop() })
	if err == nil && keep {
		in.Library.Answers.Keep(key, p)
	}
	return p, err
}

func (in replayer) replayRecording(digest proto.Digest, recorded allocator.Settings) (proto.Prediction, error) {
	return in.replay(replay.Source{Digest: digest}, replay.Question{Recorded: recorded}, func() (*allocator.Program, error) { return in.Library.Recording(digest) })
}

// takeReplay reads the answer off a replay, of a program or a recording; false where
// that says nothing.
func (d *draft) takeReplay(p proto.Prediction, program bool) bool {
	if p.Refused != "" {
		d.note("the replay failed: %s", p.Refused)
		return false
	}
	switch certified := d.newReplayer().certifiedWhole(); certified {
	case 0:
		d.allowForAddresses(program, p.LayoutSensitive)
	case p.Boundary.Boundary: // probes have held this edge
	default:
		return false // they know better, and are translated
	}
	d.setBoundary(p.Boundary)
	d.peak, d.peakBasis = p.PeakReserved, "replayed reserved peak"
	if d.q.limitsProcess() {
		d.Translation = d.outside.translation(proto.QuotaAllocator, d.q.Kind)
		d.citeOverhead()
	}
	return true
}

// certifiedWhole is the boundary of the whole process that follows from the cell's
// certified cap; 0 for none, and under settings with which a cap acts otherwise than a
// full card. So a run takes as much of the card whichever kind of quota is asked for.
func (in replayer) certifiedWhole() proto.Bytes {
	if set, _ := in.settings(); !in.q.limitsProcess() || set.Expandable || set.GCThreshold > 0 {
		return 0
	}
	r := in.finest(proto.QuotaAllocator, func(r *registry.Record) bool {
		return probed(r) && r.Settled.State == proto.CellCertified && r.Cell.Step == in.step
	})
	if r == nil {
		return 0
	}
	return (boundaryOf(r) + in.outside.most).RoundUp(in.step)
}
