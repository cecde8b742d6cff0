package predict

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// Build makes the program behind a family's recordings, stores it and commits
// what came of it. An error means that it was not known today: the store or the
// registry could not be reached.
func (pr *Predictor) Build(ctx context.Context, b plan.Build) error {
	set := registry.SetProgram{Family: b.Family, Inputs: lists.Map(b.Inputs, func(in plan.Input) proto.Digest { return in.Trace.Digest })}
	err := pr.Panics.DoFor(pr.sweepsOfFamily(b.Family), recovery.Build, aboutTraces(set.Inputs), func() (err error) {
		set, err = pr.program(ctx, b, set)
		return err
	})
	if why := recovery.Reason(err); why != "" { // for good: the family's cells are recorded
		set.Refused, err = why, nil
	}
	for _, family := range []registry.FamilyKey{b.Also, b.Family} { // the planner looks at the last one
		if err != nil || family == (registry.FamilyKey{}) {
			continue
		}
		var reply registry.Reply
		cmd := set
		cmd.Family = family
		reply, err = pr.Registry.Propose(ctx, registry.Command{SetProgram: &cmd})
		if err == nil && reply.Refused != "" {
			err = errors.New("internal error, please report it: the fleet's database rejected the model: " + reply.Refused)
		}
	}
	result := buildMade
	switch {
	case err != nil && ctx.Err() != nil:
		return err
	case err != nil:
		pr.metrics.builds.WithLabelValues(buildFailed).Inc()
		return fmt.Errorf("build the memory model of %s: %w", b.Family.Family, err)
	case set.NeedMore:
		result = buildNeedMore
	case set.Refused != "":
		result = buildRefused
	}
	pr.metrics.builds.WithLabelValues(result).Inc()
	pr.Log.Info("memory model build finished", "family", b.Family.Family, "origin", b.Family.Origin, "recordings", len(b.Inputs),
		"result", result, "why", set.Refused, "tested", set.Tested)
	return nil
}

// program reads the recordings and adds what they determine to set.
func (pr *Predictor) program(ctx context.Context, b plan.Build, set registry.SetProgram) (registry.SetProgram, error) {
	var recordings []memorymodel.Recording
	held, leftOut := 0, 0
	cells := pr.readCells(b.Inputs)
	noise := facts.FindNoise(slices.Values(cells))
	adapts := mayLeaveOutWorkspaces(cells)
	for _, in := range b.Inputs {
		rec, err := pr.readInput(ctx, in, held)
		switch {
		case ctx.Err() != nil || err != nil && !isUnusable(err):
			return set, cmp.Or(ctx.Err(), err)
		case err == nil:
			held, rec.Chunk = held+len(rec.Events), b.ChunkSize
			rec.Noise = int64(noise)
			rec.Adapts = adapts
			recordings = append(recordings, rec)
			continue
		}
		why := fmt.Sprintf("length %d at batch %d: %s", in.SeqLen, in.Batch, err)
		if leftOut++; !b.Estimate || len(b.Inputs)-leftOut < 2 {
			set.Refused = why
			return set, nil
		}
		pr.Log.Warn("the memory model leaves out a recording", "family", b.Family.Family, "why", why)
	}
	m, more, err := buildModel(ctx, b, recordings)
	if ctx.Err() != nil {
		return set, ctx.Err()
	}
	if err != nil {
		set.Refused, set.NeedMore = err.Error(), more
		return set, nil
	}
	text, err := json.Marshal(m.Family)
	if err != nil {
		return set, fmt.Errorf("encode the memory model: %w", err)
	}
	set.Jumps = m.Family.Jumps()
	set.Edges = set.Jumps.Edges()
	set.Tested = string(allocator.LeftOneOut)
	for _, piece := range m.Family.Domains() {
		set.Domains = append(set.Domains, registry.ProgramDomain{
			SeqLen: proto.Range{piece.SeqLenFrom, piece.SeqLenTo}, Batch: proto.Range{piece.BatchFrom, piece.BatchTo}, Partial: piece.Partial,
		})
		if piece.Tested != allocator.LeftOneOut {
			set.Tested = string(piece.Tested)
		}
	}
	set.Program, err = pr.Traces.PutProgram(ctx, text)
	return set, err
}

// mayLeaveOutWorkspaces reports whether a job can do without the workspaces that leap. Those of cuFFT may leap too, and
// no run does without them.
func mayLeaveOutWorkspaces(cells []*facts.Fact) bool {
	return slices.ContainsFunc(cells, (*facts.Fact).MayAdapt) && !slices.ContainsFunc(cells, (*facts.Fact).UsesFFT)
}

// readCells returns what the runs of the recorded cells have shown so far.
func (pr *Predictor) readCells(inputs []plan.Input) (cells []*facts.Fact) {
	view := pr.Registry.View()
	for _, in := range inputs {
		if record := view.Records.Get(in.Cell); record != nil {
			cells = append(cells, facts.Read(record))
		}
	}
	return cells
}

// mostHeld is how many events are held decoded for one program, 40 bytes each:
// those of two of the largest traces.
const mostHeld = 2 * trace.MaxEvents

// readInput returns a recording with the tie rules that it follows, when so many events are held already. One that the
// simulated allocator cannot reproduce is unusable, since a model made from it would predict wrong.
func (pr *Predictor) readInput(ctx context.Context, in plan.Input, held int) (out memorymodel.Recording, _ error) {
	rec, err := pr.readUncapped(ctx, in.Trace.Digest)
	if err != nil {
		return out, err
	}
	if held+len(rec.Events) > mostHeld {
		return out, unusableError(fmt.Sprintf("the recordings up to this one hold more than %d events together", mostHeld))
	}
	settings, err := allocator.SettingsFromEnv(in.Env)
	if err != nil {
		return out, unusableError(replay.Unmodelled(err))
	}
	settings, err = recording.Check(rec.Events, settings.WithTies(allocator.TieRulesOf(rec.Meta.Stack.Torch)), stopOf(ctx))
	run := allocator.Recording{SeqLen: in.SeqLen, Batch: in.Batch, Events: rec.Events}
	return memorymodel.Recording{Recording: run, Ties: settings.Ties}, unusable(err)
}
