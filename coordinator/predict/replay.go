package predict

import (
	"context"
	"fmt"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Replay sweeps one recording or program over all quotas and commits what it
// says, or why it says nothing. An error means that it was not known today: the
// store or the registry could not be reached.
func (pr *Predictor) Replay(ctx context.Context, r plan.Replay) error {
	begin := time.Now()
	before := pr.Registry.View()
	borrowedAt := findBorrowedAt(before, r)
	r = applyOwnSettings(before, r)
	var a replayResult
	err := pr.Panics.DoFor(pr.sweepsOfCell(r.Key), recovery.Replay, aboutReplay(r), func() (err error) {
		a, err = pr.predict(ctx, r)
		return err
	})
	if why := recovery.Reason(err); why != "" { // for good: the cell goes on as where replay has nothing to say
		a = replayResult{Prediction: proto.Prediction{Refused: why, Lesson: lessonOf(r)}}
		err = nil
	}
	if err == nil && a.doubt != nil {
		err = pr.raise(ctx, a.doubt)
	}
	hasGrown := !pr.Registry.View().Inventory.Increases.HasSameEvents(before.Inventory.Increases)
	if err == nil && borrowedAt != 0 && hasGrown { // its source may be out of date now, which the next plan knows
		return nil
	}
	prediction := fitToCard(a.Prediction, r, pr.Registry.View().Inventory)
	if err == nil {
		prediction.Trace, prediction.Program = r.Trace.Digest, r.Program
		var reply registry.Reply
		set := registry.SetPrediction{Key: r.Key, Prediction: prediction, BorrowedAt: borrowedAt}
		reply, err = pr.Registry.Propose(ctx, registry.Command{SetPrediction: &set})
		if err == nil && reply.Refused != "" {
			pr.Log.Debug("discarded a prediction: the cell changed while it was computed", "cell", r.Key.Cell, "why", reply.Refused)
		}
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return err
	case err != nil:
		pr.metrics.replays.WithLabelValues(replayFailed).Inc()
	case prediction.Refused != "":
		pr.metrics.replays.WithLabelValues(replayRefused).Inc()
		pr.Log.Info("cannot predict the boundary from this recording", "cell", r.Key.Cell, "program", r.Program, "why", prediction.Refused)
	default:
		pr.metrics.replays.WithLabelValues(replayPredicted).Inc()
		pr.Log.Debug("boundary predicted", "cell", r.Key.Cell, "program", r.Program, "boundary", int64(prediction.Boundary.Boundary))
	}
	pr.metrics.replaySeconds.Observe(time.Since(begin).Seconds())
	return err
}

// applyOwnSettings returns a replay under the allocator settings that the job has chosen itself, if it has. Such a cell
// is predicted only from its own runs.
func applyOwnSettings(v registry.View, r plan.Replay) plan.Replay {
	if record := v.Records.Get(r.Key); record != nil && record.OwnSettings() != "" {
		r.Cell = record.ReplayedCell()
		r.Recorded = r.Cell.AllocatorEnv()
	}
	return r
}

// findBorrowedAt returns the registry.Record.BorrowedAt of a cell that is about to be replayed.
func findBorrowedAt(v registry.View, r plan.Replay) uint64 {
	record := v.Records.Get(r.Key)
	switch {
	case record == nil || record.Recording() != nil:
		return 0
	case r.Lesson.Number > 0: // it adds to the prediction that was borrowed
		return record.BorrowedAt
	}
	return v.AppliedIndex
}

// replayResult is what came of a replay: a prediction, and the doubt in a program that
// came up on the way, which is committed first: were it second, a crash in
// between would lose it.
type replayResult struct {
	proto.Prediction
	doubt *registry.SetProgram // nil for none
}

// predict reads what is to be replayed and sweeps it. A recording is first held
// against the program that says what it should hold. It commits nothing.
func (pr *Predictor) predict(ctx context.Context, r plan.Replay) (a replayResult, err error) {
	switch {
	case r.Program != "":
		a.Prediction, err = pr.predictByProgram(ctx, r)
	case r.Lesson.Number > 0:
		a.Prediction, err = pr.teach(ctx, r)
	default:
		a, err = pr.predictByRecording(ctx, r)
	}
	switch {
	case err != nil && ctx.Err() != nil:
		err = context.Cause(ctx)
	case isUnusable(err):
		a.Refused, err = err.Error(), nil
	}
	return a, err
}

// predictByRecording sweeps the program that a recording shows.
func (pr *Predictor) predictByRecording(ctx context.Context, r plan.Replay) (a replayResult, _ error) {
	rec, err := pr.readUncapped(ctx, r.Trace.Digest)
	reordered := false
	if err == nil && r.Check != "" {
		a.doubt, reordered, err = pr.compare(ctx, r, rec.Events)
	}
	if err != nil {
		return a, err
	}
	recorded, err := allocator.SettingsFromEnv(r.Recorded)
	if err != nil {
		return a, unusableError(replay.Unmodelled(err))
	}
	program, err := allocator.Compile(rec.Events)
	if err != nil {
		return a, unusable(err)
	}
	varies := r.Varies || reordered
	if r.Against != "" && !varies {
		if varies, err = pr.reordered(ctx, r, program); err != nil {
			return a, err
		}
	}
	a.Prediction, err = replay.Predict(program, question(recorded, r), stopOf(ctx))
	a.Varies, a.BandsKnown = varies, a.BandsKnown && !varies
	if record := pr.Registry.View().Records.Get(r.Key); record != nil && record.IsCheck() {
		a.LargestWorkspace = proto.Bytes(program.LargestWorkspace())
	}
	return a, err
}

// predictByProgram sweeps the program that a recording of the cell would show. What
// was asked before, for another driver's cell or by a person, is not swept again.
func (pr *Predictor) predictByProgram(ctx context.Context, r plan.Replay) (proto.Prediction, error) {
	m, err := pr.readModel(ctx, r.Program)
	if err != nil {
		return proto.Prediction{}, err
	}
	q := question(allocator.Settings{}, r)
	q.Ties = m.Family.TieRules()
	p, err := memorymodel.Replayer{Answers: &pr.programs.Answers, Stop: stopOf(ctx)}.Predict(m, q)
	return p, unusable(err)
}

// question is what a replay asks of a program that was recorded under these
// settings.
func question(recorded allocator.Settings, r plan.Replay) replay.Question {
	return replay.Question{Cell: r.Cell, Recorded: recorded, Ties: allocator.TieRulesOf(r.Torch), Overhead: r.Overhead, Step: r.Step}
}

// aboutReplay names what a replay reads.
func aboutReplay(r plan.Replay) string {
	if r.Program != "" {
		return fmt.Sprintf("memory model %s at length %d, batch %d", r.Program, r.Cell.SeqLen, r.Cell.Batch)
	}
	return "trace " + string(r.Trace.Digest)
}

// namedTraces is how many of several traces a sentence names.
const namedTraces = 3

func aboutTraces(digests []proto.Digest) string {
	return lists.JoinFirst(lists.Map(digests, func(d proto.Digest) string { return "trace " + string(d) }), namedTraces)
}
