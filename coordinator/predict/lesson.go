package predict

import (
	"context"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/proto"
)

// teach predicts from the trace of a probe that spoke against a prediction. One
// that was refused as predicted, only elsewhere, leaves what was said standing
// where it shows no other program. Where it shows another order, that of a cell
// which was not recorded, its beginning alone says too little; so it does where it
// cannot be laid over the cell's own recording, and a whole run has to tell.
func (pr *Predictor) teach(ctx context.Context, r plan.Replay) (proto.Prediction, error) {
	p, err := pr.taught(ctx, r)
	if isUnusable(err) {
		p.Refused, err = err.Error(), nil
	}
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
	run, err := pr.capped(ctx, r.Trace.Digest)
	if err == nil && run.Refused == l.Passed {
		err = unusableError("the recording of the test run does not match its outcome")
	}
	if err != nil {
		return proto.Prediction{Lesson: lesson}, err
	}
	seen, err := pr.shown(ctx, r, run)
	lesson.Kind = seen.kind
	varies := r.Varies || seen.kind == proto.LessonOrder && seen.own
	if err != nil {
		return proto.Prediction{Lesson: lesson, Varies: varies}, err
	}
	p, err := replay.Predict(seen.program, question(allocator.Settings{}, r), stopOf(ctx))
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

// capped reads the trace of a probe.
func (pr *Predictor) capped(ctx context.Context, digest proto.Digest) (run allocator.CappedRun, _ error) {
	rec, err := pr.readTrace(ctx, digest)
	if err != nil {
		return run, err
	}
	run, err = allocator.ReadCapped(rec.Events)
	return run, unusable(err)
}

// showing is what a probe's run shows of its program, and what of it is new. own
// is whether it was held against another run of the cell, not against what stands
// in for one.
type showing struct {
	program *allocator.Program
	kind    proto.LessonKind
	own     bool
}

func (pr *Predictor) shown(ctx context.Context, r plan.Replay, run allocator.CappedRun) (showing, error) {
	set, err := allocator.SettingsFromEnv(r.Cell.AllocatorEnv())
	if err != nil {
		return showing{}, unusableError(replay.Unmodelled(err))
	}
	set = set.WithTies(allocator.TieRulesOf(r.Torch))
	runs := []allocator.CappedRun{run} // and before it the probe of the last lesson, if that can be read
	if r.Lesson.Before != "" {
		if before, err := pr.capped(ctx, r.Lesson.Before); err == nil {
			runs = []allocator.CappedRun{before, run}
		} else if !isUnusable(err) {
			return showing{}, err
		}
	}
	source, err := pr.source(ctx, r)
	if err == nil && (run.Caught || runs[0].Caught) {
		// The source's program with the smaller workspaces that these probes took, if that is what they did.
		if p, _ := source.Adaptive(set, runs...); p != nil {
			return showing{program: p, kind: proto.LessonWorkspace}, nil
		}
	}
	switch {
	case run.Caught && !run.Refused && (err == nil || isUnusable(err)):
		return showing{program: run.Program, kind: proto.LessonCaught}, nil
	case err != nil:
		return showing{}, err
	case len(runs) > 1 && !runs[0].Refused: // a whole run of the same cell goes first
		return compareWith(run, set, other{runs[0].Program, true}, other{source, r.Lesson.Own})
	}
	return compareWith(run, set, other{source, r.Lesson.Own})
}

// compareWith holds a probe's run against other programs, until it can be laid over one. The last is the source.
func compareWith(run allocator.CappedRun, set allocator.Settings, others ...other) (seen showing, _ error) {
	var failed []string
	for _, other := range others {
		p, change, err := against(run, other.program, set)
		if err != nil {
			failed = append(failed, err.Error())
			continue
		}
		seen = showing{program: p, kind: proto.LessonSame, own: other.own}
		switch {
		case run.Caught:
			seen.kind = proto.LessonCaught
		case change.Reordered && run.Refused && !other.own:
			return showing{kind: proto.LessonOrder}, unusableError("the test run freed memory in another order and ran out of memory; a complete recording is needed")
		case change.Reordered:
			seen.kind = proto.LessonOrder
		case change.Extra > 0:
			seen.kind = proto.LessonExtra
		}
		return seen, nil
	}
	if others[len(others)-1].own {
		seen.kind = proto.LessonExtra
	}
	return seen, unusableError(strings.Join(failed, "; "))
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
	run, err := pr.capped(ctx, r.Against)
	if err != nil && !isUnusable(err) {
		return false, err
	}
	set, errSettings := allocator.SettingsFromEnv(r.Cell.AllocatorEnv()) // the sweep reports this error
	if err != nil || errSettings != nil {
		return false, nil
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

// source is the program that was to say what the probe does.
func (pr *Predictor) source(ctx context.Context, r plan.Replay) (*allocator.Program, error) {
	if r.Lesson.Program != "" {
		m, err := pr.readModel(ctx, r.Lesson.Program)
		if err != nil {
			return nil, err
		}
		p, err := m.Likeliest(memorymodel.SizeOf(r.Cell))
		return p, unusable(err)
	}
	rec, err := pr.readUncapped(ctx, r.Lesson.Trace)
	if err != nil {
		return nil, err
	}
	p, err := allocator.Compile(rec.Events)
	return p, unusable(err)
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
