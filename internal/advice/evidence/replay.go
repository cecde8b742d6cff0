package evidence

import (
	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/replay"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// canReplay reports whether the job can be simulated: its allocator settings are supported and, for a limit on the
// whole process, the memory outside the allocator is known.
func (in *query) canReplay() bool {
	return in.scope.settings.modelled && (!in.q.LimitsProcess() || in.outside.recordings > 0)
}

// explainNoReplay returns an empty result for a job that cannot be simulated. The result has a note for the user if the
// reason is that the memory outside PyTorch's allocator was never measured.
func explainNoReplay(in *query) finding {
	if !in.scope.settings.modelled || in.canReplay() {
		return finding{}
	}
	return finding{}.withNote("no recording shows how much memory the process uses outside PyTorch, which a %s quota counts", in.q.Kind)
}

// replayRecordings finds the job's memory need by replaying a trace of the same length and batch size under the job's
// allocator settings. The trace may have been recorded under any settings.
func replayRecordings(in *query) finding {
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
	p, err := in.replayRecording(run.Trace.Digest, recorded, proto.DefaultStep)
	if err != nil {
		return finding{}.withNote("the recording of %s could not be read: %v", r.Cell, err)
	}
	f := useReplay(in, p, answer.Evidence{What: string(answer.BasisRecording), Cell: r.Cell.String(), ID: r.Key.Cell, State: r.State(), Trace: run.Trace.Digest,
		Index: run.Index, AgeSeconds: in.age(run.AppliedTime), Detail: "replayed with these settings"})
	f.Torch = run.Stack.Torch
	return f
}

func (in *query) replayer() memorymodel.Replayer {
	return memorymodel.Replayer{Answers: in.Library.Answers, Stop: in.Stop, WaitTurn: in.WaitTurn}
}

// replayQuestion builds the request to simulate the job, with memory limits tried at the default spacing.
func (in *query) replayQuestion() replay.Question {
	return replay.Question{Cell: in.scope.cell(in.q), Settings: &in.scope.settings.Settings, Overhead: in.outside.most, Step: proto.DefaultStep}
}

// modelQuestion is replayQuestion for a memory model, with the shortcuts that the options allow.
func (in *query) modelQuestion() replay.Question {
	q := in.replayQuestion()
	if in.options.Quick {
		q.Shortcuts = memorymodel.QuickShortcuts(in.scope.settings.Settings)
		q.Floor, q.Screen = in.options.Floor, in.options.Screen
	}
	return q
}

// replayRecording finds the memory that a stored allocation trace needs, trying limits that are step bytes apart.
func (in *query) replayRecording(digest proto.Digest, recorded allocator.Settings, step proto.Bytes) (proto.Prediction, error) {
	q := in.replayQuestion()
	q.Recorded, q.Step = recorded, step
	return in.replayer().PredictProgram(replay.Source{Digest: digest}, q, func() (*allocator.Program, error) { return in.Library.Recording(digest) })
}

// replayBuiltIn predicts the job's memory need from a built-in memory model, skipping limits below the given floor.
func (in *query) replayBuiltIn(m *workloads.Model, floor proto.Bytes) (proto.Prediction, error) {
	q := in.modelQuestion()
	q.EdgesOnly = true
	q.Floor = max(floor, q.Floor)
	q.Ceiling = in.options.Ceiling
	replayer := in.replayer()
	if replayer.Answers == nil {
		replayer.Answers = &in.Index.builtInReplays
	}
	return replayer.Predict(memorymodel.Model{Digest: m.Digest(), Family: m.Family()}, q)
}

// useReplay takes a simulation's result as the job's memory need, and cites the trace or model that was simulated. It
// returns an empty result if the simulation failed or if real runs contradict it.
func useReplay(in *query, p proto.Prediction, source answer.Evidence) finding {
	if p.Refused != "" {
		return finding{}.withNote("the replay failed: %s", p.Refused)
	}
	f := newFinding(answer.Basis(source.What), p.Boundary)
	switch in.certifiedWhole() {
	case 0:
		f.allowances.Kind = kindOfReplay(f.Basis == answer.BasisProgram, p.LayoutSensitive)
	case p.Boundary.Boundary: // real runs confirm the simulation, so no extra margin is needed
	default:
		return finding{} // real runs contradict the simulation, so a later step uses their result
	}
	source.Bytes = f.Boundary
	f.Evidence, f.Torch = []answer.Evidence{source}, in.scope.torch()
	f.peak, f.peakBasis = p.PeakReserved, "replayed reserved peak"
	if !in.options.Quick {
		f = keepWithinCard(in, f)
	}
	if in.q.LimitsProcess() {
		f.Translation, f.Evidence = in.outside.translation(proto.QuotaAllocator, in.q.Kind), append(f.Evidence, citeOverhead(in))
	}
	return f
}

// fillsAnyCap reports whether the job's allocator settings let reserved memory grow to whatever limit there is.
func (in *query) fillsAnyCap() bool {
	return in.scope.settings.Expandable && in.scope.settings.MaxSplit > 0
}

// keepWithinCard lowers a replayed peak to what the job's card can hold. Where the cache fills any card, the
// allocator retries under every quota.
func keepWithinCard(in *query, f finding) finding {
	usable := in.findTarget().usable
	if usable == 0 {
		return f
	}
	f.peak = replay.PeakOnCard(f.peak, f.Boundary, usable-in.outside.most)
	if in.fillsAnyCap() && f.NoRetry != nil && *f.NoRetry > usable {
		f.NoRetry = nil
	}
	return f
}

// certifiedWhole returns the job's verified allocator limit plus its memory outside the allocator, so that asking about
// the allocator or about the process gives the same total. It is 0 if no limit was verified, or if the settings make
// the allocator treat its own limit differently from a full GPU.
func (in *query) certifiedWhole() proto.Bytes {
	if !in.q.LimitsProcess() || in.scope.settings.Expandable || in.scope.settings.GCThreshold > 0 {
		return 0
	}
	r := in.finest(proto.QuotaAllocator, func(r *registry.Record) bool {
		return isTested(r) && r.Settled.State == proto.CellCertified && r.Cell.Step == proto.DefaultStep
	})
	if r == nil {
		return 0
	}
	return (boundaryOf(r) + in.outside.most).RoundUp(proto.DefaultStep)
}
