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

func (in *query) newReplayer() replayer { return replayer{in, proto.DefaultStep} }

// settings are the question's allocator settings; false where the model does not
// know them.
func (in *query) settings() (allocator.Settings, bool) {
	r, err := in.scope.reading()
	return r.Settings, err == nil
}

func (in *query) expandable() bool {
	set, ok := in.settings()
	return ok && set.Expandable
}

// replayRecorded replays a recording of this length and batch, made under any
// quota kind and any allocator settings, under the asked ones.
func replayRecorded(in *query) finding {
	var steps []func(*query) finding
	for _, r := range in.here {
		if run := r.Recording(); in.Library.Recording != nil && run != nil && run.Trace != nil && run.Trace.Digest != "" {
			steps = append(steps, func(in *query) finding { return replayRun(in, r, run) })
		}
	}
	return findFirst(in, steps...)
}

func replayRun(in *query, r *registry.Record, run *registry.Run) finding {
	recorded, err := allocator.SettingsFromEnv(r.Cell.AllocatorEnv())
	if err != nil || !in.canReplay() {
		return explainNoReplay(in)
	}
	p, err := in.newReplayer().replayRecording(run.Trace.Digest, recorded)
	if err != nil {
		return finding{}.withNote("the recording of %s could not be read: %v", r.Cell, err)
	}
	f := useReplay(in, p, Evidence{What: string(BasisRecording), Cell: r.Cell.String(), ID: r.Key.Cell, State: r.State(), Trace: run.Trace.Digest,
		Index: run.Index, AgeSeconds: in.age(run.AppliedTime), Detail: "replayed with these settings"})
	f.Torch = run.Stack.Torch
	return f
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

// replayProgram replays what a fleet's memory model says that this run allocates.
func replayProgram(in *query) finding {
	cell := in.scope.cell(in.q, proto.DefaultStep)
	p := in.newReplayer().program(cell.Batch)
	switch {
	case p != nil && p.Stale != "":
		return finding{}.withNote("the memory model is stale (%s) and was not used", p.Stale)
	case p == nil || !p.Covers(cell):
		return finding{}
	case !in.canReplay():
		return explainNoReplay(in)
	}
	source := replay.Source{Digest: p.Digest, SeqLen: cell.SeqLen, Batch: cell.Batch, ChunkSize: cell.ChunkSize}
	said, err := in.newReplayer().replay(source, replay.Question{}, func() (*allocator.Program, error) {
		family, err := in.Library.Family(p.Digest)
		if err != nil {
			return nil, err
		}
		settings, _ := in.settings()
		return family.AtWorst(cell.SeqLen, cell.Batch, cell.ChunkSize, allocator.SweepOptions{Settings: settings})
	})
	if errors.Is(err, allocator.ErrOutOfDomain) {
		return finding{}
	} else if err != nil {
		return finding{}.withNote("the memory model could not be read: %v", err)
	}
	f := useReplay(in, said, Evidence{What: string(BasisProgram), Program: p.Digest, Index: p.Index, AgeSeconds: in.age(p.Set),
		Detail: fmt.Sprintf("built from %s (%s), replayed with these settings", recordings(len(p.Inputs)), p.Tested)})
	for _, piece := range p.Domains {
		if piece.Holds(cell) {
			f.Domain = &proto.Domain{SeqLen: piece.SeqLen, Batch: piece.Batch}
		}
	}
	return f
}

// recordings counts them, where the program says of which it was made.
func recordings(n int) string {
	if n == 0 {
		return "recordings"
	}
	return fmt.Sprintf("%d recordings", n)
}

// canReplay reports whether a replay can answer the question.
func (in *query) canReplay() bool {
	_, known := in.settings()
	return known && (!in.q.limitsProcess() || in.outside.recordings > 0)
}

// explainNoReplay returns an empty finding, with a note if the reason is a missing measurement.
func explainNoReplay(in *query) finding {
	if _, known := in.settings(); !known || in.canReplay() {
		return finding{}
	}
	return finding{}.withNote("no recording shows how much memory the process uses outside PyTorch, which a %s quota counts", in.q.Kind)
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

// useReplay returns what the replay of a source found. The source's What is the basis.
func useReplay(in *query, p proto.Prediction, source Evidence) finding {
	if p.Refused != "" {
		return finding{}.withNote("the replay failed: %s", p.Refused)
	}
	f := newFinding(Basis(source.What), p.Boundary)
	switch in.newReplayer().certifiedWhole() {
	case 0:
		f.allowances = allowForAddresses(f.Basis == BasisProgram, p.LayoutSensitive)
	case p.Boundary.Boundary: // probes have held this edge
	default:
		return finding{} // they know better, and are translated
	}
	source.Bytes = f.Survive
	f.Evidence, f.Torch = []Evidence{source}, in.scope.torch()
	f.peak, f.peakBasis = p.PeakReserved, "replayed reserved peak"
	if in.q.limitsProcess() {
		f.Translation, f.Evidence = in.outside.translation(proto.QuotaAllocator, in.q.Kind), append(f.Evidence, citeOverhead(in))
	}
	return f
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
