package predict

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/coordinator/replay"
	"github.com/oomfleet/oomfleet/internal/advice/model"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// teach predicts from the trace of a probe that spoke against a prediction. One
// that was refused as predicted, only elsewhere, leaves what was said standing
// where it shows no other program. Where it shows another order, that of a cell
// which was not recorded, its beginning alone says too little; so it does where it
// cannot be laid over the cell's own recording, and a whole run has to tell.
func (pr *Predictor) teach(ctx context.Context, r plan.Replay) (proto.Prediction, error) {
	p, err := pr.taught(ctx, r)
	l := r.Lesson
	foreseen := l.Number == 1 && !l.Passed && l.Quota == l.Said.Boundary-r.Step
	if err != nil || !foreseen {
		return p, err
	}
	kind := p.Lesson.Kind
	if kind == proto.LessonSame || p.Refused != "" && kind != proto.LessonOrder && kind != proto.LessonExtra {
		return proto.Prediction{Boundary: l.Said, Lesson: p.Lesson, Varies: r.Varies}, nil
	}
	return p, nil
}

// taught is the program that a probe's run shows, swept under the cell's settings.
func (pr *Predictor) taught(ctx context.Context, r plan.Replay) (proto.Prediction, error) {
	l, lesson := r.Lesson, lessonOf(r)
	run, why, err := pr.capped(ctx, r.Trace.Digest)
	if err != nil || why != "" {
		return proto.Prediction{Lesson: lesson, Refused: why}, err
	}
	if run.Refused == l.Passed {
		return proto.Prediction{Lesson: lesson, Refused: "the recording of the test run does not match its outcome"}, nil
	}
	seen, err := pr.shown(ctx, r, run)
	lesson.Kind = seen.kind
	varies := r.Varies || seen.kind == proto.LessonOrder && seen.own
	if err != nil || seen.why != "" {
		return proto.Prediction{Lesson: lesson, Refused: seen.why, Varies: varies}, err
	}
	p, err := sweep(ctx, seen.program, question(allocator.Settings{}, r))
	p.Lesson, p.Varies = lesson, varies
	if err != nil || p.Refused != "" {
		return p, err
	}
	p.BandsKnown = p.BandsKnown && !varies
	switch {
	case seen.kind == proto.LessonWorkspace:
		p.BandsKnown, p.RefusedPeak = false, 0 // both hang on plans that no run has shown
	case seen.kind == proto.LessonCaught:
		p.Boundary = either(l.Said, p.Boundary, r.Step)
		p.RefusedPeak = 0 // what it held before it was refused first counts too
	case varies && l.Own && l.Number == 1 && l.Said.Boundary > p.Boundary.Boundary:
		// Two runs of the cell, and the other one needs more.
		p.Boundary = l.Said
		p.BandsKnown = false
	}
	return p, nil
}

// lessonOf is the lesson that a replay is, without what it shows; nil for none.
func lessonOf(r plan.Replay) *proto.Lesson {
	l := r.Lesson
	if l.Number == 0 {
		return nil
	}
	return &proto.Lesson{Number: l.Number, Trace: l.Trace, Program: l.Program, Said: l.Said, Quota: l.Quota, Passed: l.Passed}
}

// capped reads the trace of a probe. why says for good why it is of no use.
func (pr *Predictor) capped(ctx context.Context, digest proto.Digest) (run allocator.CappedRun, why string, err error) {
	rec, why, err := pr.readTrace(ctx, digest)
	if err != nil || why != "" {
		return run, why, err
	}
	if run, err = allocator.ReadCapped(rec.Events); err != nil {
		return run, err.Error(), nil
	}
	return run, "", nil
}

// showing is what a probe's run shows of its program, and what of it is new. own
// is whether it was held against another run of the cell, not against what stands
// in for one. why says for good why it shows no program.
type showing struct {
	program *allocator.Program
	kind    proto.LessonKind
	own     bool
	why     string
}

func (pr *Predictor) shown(ctx context.Context, r plan.Replay, run allocator.CappedRun) (showing, error) {
	set, err := allocator.SettingsFromEnv(r.Cell.AllocatorEnv())
	if err != nil {
		return showing{why: replay.Unmodelled(err)}, nil
	}
	set = set.WithTies(allocator.TieRulesOf(r.Torch))
	if p, err := pr.adaptive(ctx, r, run, set); p != nil || err != nil {
		return showing{program: p, kind: proto.LessonWorkspace}, err
	}
	if run.Caught && !run.Refused {
		return showing{program: run.Program, kind: proto.LessonCaught}, nil
	}
	others, why, err := pr.others(ctx, r)
	if err != nil || why != "" {
		return showing{why: why}, err
	}
	var failed []string
	for _, other := range others {
		p, change, err := against(run, other.program, set)
		if err != nil {
			failed = append(failed, err.Error())
			continue
		}
		kind := kindOf(change)
		switch {
		case run.Caught:
			kind = proto.LessonCaught
		case kind == proto.LessonOrder && run.Refused && !other.own:
			return showing{kind: kind, why: "the test run freed memory in another order and ran out of memory; a complete recording is needed"}, nil
		}
		return showing{program: p, kind: kind, own: other.own}, nil
	}
	seen := showing{why: strings.Join(failed, "; ")}
	if r.Lesson.Own {
		seen.kind = proto.LessonExtra
	}
	return seen, nil
}

// adaptive is the source's program with the smaller workspaces that this probe and the
// one before took; nil where that is not what they did.
func (pr *Predictor) adaptive(ctx context.Context, r plan.Replay, run allocator.CappedRun, set allocator.Settings) (*allocator.Program, error) {
	runs := []allocator.CappedRun{run}
	if r.Lesson.Before != "" {
		before, why, err := pr.capped(ctx, r.Lesson.Before)
		if err != nil {
			return nil, err
		}
		if why == "" {
			runs = []allocator.CappedRun{before, run}
		}
	}
	if !run.Caught && !runs[0].Caught {
		return nil, nil
	}
	source, why, err := pr.source(ctx, r)
	if err != nil || why != "" {
		return nil, err
	}
	p, _ := source.Adaptive(set, runs...)
	return p, nil
}

func kindOf(c allocator.Change) proto.LessonKind {
	switch {
	case c.Reordered:
		return proto.LessonOrder
	case c.Extra > 0:
		return proto.LessonExtra
	}
	return proto.LessonSame
}

// against is the program of a run under these settings, and how that differs
// from another program.
func against(run allocator.CappedRun, other *allocator.Program, set allocator.Settings) (*allocator.Program, allocator.Change, error) {
	if run.Refused {
		return allocator.SpliceApart(run, other, set)
	}
	return run.Program, run.Compare(other), nil
}

// reordered is whether a refused probe of the cell frees blocks in another order
// than its recording.
func (pr *Predictor) reordered(ctx context.Context, r plan.Replay, recording *allocator.Program) (bool, error) {
	run, why, err := pr.capped(ctx, r.Against)
	if err != nil || why != "" {
		return false, err
	}
	set, err := allocator.SettingsFromEnv(r.Cell.AllocatorEnv())
	if err != nil {
		return false, nil // the sweep says so
	}
	_, change, err := against(run, recording, set.WithTies(allocator.TieRulesOf(r.Torch)))
	return err == nil && change.Reordered, nil
}

// other is a program that a probe's run is held against; own when it is that of
// another run of the same cell.
type other struct {
	program *allocator.Program
	own     bool
}

// others are what the lesson before showed, when that is whole, and what was to
// say what the probe does.
func (pr *Predictor) others(ctx context.Context, r plan.Replay) (all []other, why string, err error) {
	if r.Lesson.Before != "" {
		before, why, err := pr.capped(ctx, r.Lesson.Before)
		if err != nil {
			return nil, "", err
		}
		if why == "" && !before.Refused {
			all = append(all, other{before.Program, true})
		}
	}
	source, why, err := pr.source(ctx, r)
	if err != nil || why != "" {
		return nil, why, err
	}
	return append(all, other{source, r.Lesson.Own}), "", nil
}

// source is the program that was to say what the probe does.
func (pr *Predictor) source(ctx context.Context, r plan.Replay) (p *allocator.Program, why string, err error) {
	if r.Lesson.Program != "" {
		family, err := pr.programs.Family(ctx, pr.Traces, r.Lesson.Program)
		switch {
		case errors.Is(err, trace.ErrNotFound), errors.Is(err, trace.ErrCorrupt), errors.Is(err, ErrUnreadable):
			return nil, fmt.Sprintf("the memory model cannot be read: %v", err), nil
		case err != nil:
			return nil, "", fmt.Errorf("read memory model %s: %w", r.Lesson.Program, err)
		}
		if p, err = (model.Model{Family: family}).Likeliest(model.SizeOf(r.Cell)); err != nil {
			return nil, err.Error(), nil
		}
		return p, "", nil
	}
	events, why, err := pr.recording(ctx, r.Lesson.Trace)
	if err != nil || why != "" {
		return nil, why, err
	}
	if p, err = recording.Compile(events); err != nil {
		return nil, err.Error(), nil
	}
	return p, "", nil
}

// either is the boundary of a workload that passes where one way of it does: as
// it was recorded, or without what it was refused. Both are on the grid of step.
func either(a, b proto.Boundary, step proto.Bytes) proto.Boundary {
	out := proto.Boundary{NoRetry: a.NoRetry, BandsKnown: a.BandsKnown && b.BandsKnown, LayoutSensitive: a.LayoutSensitive || b.LayoutSensitive,
		FailBands: []proto.Band{}}
	for _, x := range failing(a, step) {
		for _, y := range failing(b, step) {
			if band := (proto.Band{From: max(x.From, y.From), To: min(x.To, y.To)}); band.From <= band.To {
				out.FailBands = append(out.FailBands, band)
			}
		}
	}
	if len(out.FailBands) == 0 {
		return b // nothing fails in both: one of them names no lowest pass
	}
	slices.SortFunc(out.FailBands, func(x, y proto.Band) int { return int(x.From - y.From) })
	out.LowestPass = out.FailBands[0].To + step // the region that begins at 0 is in both
	out.Boundary = out.FailBands[len(out.FailBands)-1].To + step
	out.FailBands = out.FailBands[1:]
	return out
}

// failing are all quotas that fail, the region from 0 to below the lowest pass
// first.
func failing(b proto.Boundary, step proto.Bytes) []proto.Band {
	return append([]proto.Band{{From: 0, To: b.LowestPass - step}}, b.FailBands...)
}
