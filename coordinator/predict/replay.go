package predict

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/coordinator/replay"
	"github.com/oomfleet/oomfleet/internal/advice/model"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// Replay sweeps one recording or program over all quotas and commits what it
// says, or why it says nothing. An error means that it was not known today: the
// store or the registry could not be reached.
func (pr *Predictor) Replay(ctx context.Context, r plan.Replay) error {
	begin := time.Now()
	var a answer
	err := pr.Panics.Do(recovery.Replay, aboutReplay(r), func() (err error) {
		a, err = pr.predict(ctx, r)
		return err
	})
	if why := recovery.Reason(err); why != "" { // for good: the cell goes on as where replay has nothing to say
		a, err = answer{Prediction: proto.Prediction{Refused: why, Lesson: lessonOf(r)}}, nil
	}
	if err == nil && a.doubt != nil {
		err = pr.raise(ctx, a.doubt)
	}
	prediction := a.Prediction
	if err == nil {
		prediction.Trace, prediction.Program = r.Trace.Digest, r.Program
		var reply registry.Reply
		reply, err = pr.Registry.Propose(ctx, registry.Command{SetPrediction: &registry.SetPrediction{Key: r.Key, Prediction: prediction}})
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

// answer is what came of a replay: a prediction, and the doubt in a program that
// came up on the way, which is committed first: were it second, a crash in
// between would lose it.
type answer struct {
	proto.Prediction
	doubt *registry.SetProgram // nil for none
}

// predict reads what is to be replayed and sweeps it. A recording is first held
// against the program that says what it should hold. It commits nothing.
func (pr *Predictor) predict(ctx context.Context, r plan.Replay) (a answer, err error) {
	switch {
	case r.Program != "":
		a.Prediction, err = pr.predictByProgram(ctx, r)
		return a, err
	case r.Lesson.Number > 0:
		a.Prediction, err = pr.teach(ctx, r)
		return a, err
	}
	events, why, err := pr.recording(ctx, r.Trace.Digest)
	if err != nil || why != "" {
		return answer{Prediction: proto.Prediction{Refused: why}}, err
	}
	if r.Check != "" {
		var reordered bool
		if a.doubt, reordered, err = pr.compare(ctx, r, events); err != nil {
			return answer{}, err
		}
		r.Varies = r.Varies || reordered
	}
	a.Prediction, err = pr.predictByRecording(ctx, r, events)
	return a, err
}

// predictByRecording sweeps the program that a recording shows.
func (pr *Predictor) predictByRecording(ctx context.Context, r plan.Replay, events []allocator.Event) (proto.Prediction, error) {
	recorded, err := allocator.SettingsFromEnv(r.Recorded)
	if err != nil {
		return proto.Prediction{Refused: replay.Unmodelled(err)}, nil
	}
	program, err := recording.Compile(events)
	if err != nil {
		return proto.Prediction{Refused: err.Error()}, nil
	}
	varies := r.Varies
	if r.Against != "" && !varies {
		if varies, err = pr.reordered(ctx, r, program); err != nil {
			return proto.Prediction{}, err
		}
	}
	p, err := sweep(ctx, program, question(recorded, r))
	p.Varies, p.BandsKnown = varies, p.BandsKnown && !varies
	return p, err
}

// recording reads the trace of an uncapped run. why says for good why it is of no use.
func (pr *Predictor) recording(ctx context.Context, digest proto.Digest) (events []allocator.Event, why string, err error) {
	rec, why, err := pr.readUncapped(ctx, digest)
	if err != nil || why != "" {
		return nil, why, err
	}
	return rec.Events, "", nil
}

// readUncapped is recording with the trace's metadata.
func (pr *Predictor) readUncapped(ctx context.Context, digest proto.Digest) (rec *trace.Recording, why string, err error) {
	if rec, why, err = pr.readTrace(ctx, digest); err != nil || why != "" {
		return nil, why, err
	}
	rec.Events, err = recording.CorrectForFullCard(rec.Events, rec.Meta, func() bool { return ctx.Err() != nil })
	return rec, "", err
}

// readTrace returns a trace as it was recorded, or why it is unusable.
func (pr *Predictor) readTrace(ctx context.Context, digest proto.Digest) (rec *trace.Recording, why string, err error) {
	events, meta, err := pr.Traces.GetTrace(ctx, digest)
	switch {
	case errors.Is(err, trace.ErrNotFound), errors.Is(err, trace.ErrCorrupt), errors.Is(err, trace.ErrFormat):
		return nil, fmt.Sprintf("the recording cannot be read: %v", err), nil
	case err != nil:
		return nil, "", fmt.Errorf("read trace %s: %w", digest, err)
	case meta.Truncated:
		return nil, "the start of the recording was lost", nil
	}
	return &trace.Recording{Events: events, Meta: meta}, "", nil
}

// predictByProgram sweeps the program that a recording of the cell would show. What
// was asked before, for another driver's cell or by a person, is not swept again.
func (pr *Predictor) predictByProgram(ctx context.Context, r plan.Replay) (proto.Prediction, error) {
	family, err := pr.programs.Family(ctx, pr.Traces, r.Program)
	switch {
	case errors.Is(err, trace.ErrNotFound), errors.Is(err, trace.ErrCorrupt), errors.Is(err, ErrUnreadable):
		return proto.Prediction{Refused: fmt.Sprintf("the memory model cannot be read: %v", err)}, nil
	case err != nil:
		return proto.Prediction{}, fmt.Errorf("read memory model %s: %w", r.Program, err)
	}
	q := question(allocator.Settings{}, r)
	q.Ties = family.TieRules()
	replayer := model.Replayer{Answers: &pr.programs.Answers, Stop: func() bool { return ctx.Err() != nil }}
	p, err := replayer.Predict(model.Model{Digest: r.Program, Family: family}, q)
	if err != nil {
		return proto.Prediction{Refused: err.Error()}, context.Cause(ctx)
	}
	return p, nil
}

// question is what a replay asks of a program that was recorded under these
// settings.
func question(recorded allocator.Settings, r plan.Replay) replay.Question {
	return replay.Question{Cell: r.Cell, Recorded: recorded, Ties: allocator.TieRulesOf(r.Torch), Overhead: r.Overhead, Step: r.Step}
}

// sweep is replay.Predict for a question of the plan; it ends with ctx.
func sweep(ctx context.Context, program *allocator.Program, q replay.Question) (proto.Prediction, error) {
	p, err := replay.Predict(program, q, func() bool { return ctx.Err() != nil })
	if err != nil {
		return p, fmt.Errorf("sweep: %w", context.Cause(ctx))
	}
	return p, nil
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
	var names []string
	for _, d := range digests[:min(namedTraces, len(digests))] {
		names = append(names, "trace "+string(d))
	}
	if more := len(digests) - namedTraces; more > 0 {
		names = append(names, fmt.Sprintf("%d more", more))
	}
	return strings.Join(names, ", ")
}
