// Package recording decides what a recorded run proves: an exact boundary, bounds on
// it, or nothing (UnusableError). It also finds the job's steps, gives package sizing the evidence
// for a cap, and lists the allocator settings to compare, so the command line, the page and the fleet agree.
// It prints nothing and runs no job. Every stop function may be nil; once it returns
// true, the work ends with allocator.ErrStopped.
//
// Start reading at New, then Run.Analyze.
package recording

import (
	"errors"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

// RecordLine starts a recording. With its default arguments the call crashes jobs
// that use gradient checkpointing.
const RecordLine = `torch.cuda.memory._record_memory_history(context="alloc", stacks="python")`

// dumpLine writes the snapshot when the script ends, even by an out-of-memory error.
const dumpLine = `import atexit; atexit.register(torch.cuda.memory._dump_snapshot, "run.pickle")`

const recordAdvice = "to record the whole run, use `fleetctl measure -- COMMAND`, or put `" + RecordLine + "; " + dumpLine + "` right after `import torch`"

// StoppedNote is the caveat of a job that was interrupted or had a time limit.
const StoppedNote = "the job was stopped early, so what it would need later is not known"

// UnusableError says that a recording cannot answer the question, and why.
type UnusableError struct{ Err error }

// Error returns the reason.
func (e *UnusableError) Error() string { return e.Err.Error() }

// Unwrap returns the cause, marked as wrong input.
func (e *UnusableError) Unwrap() error { return exitcode.WrongInput(e.Err) }

// IsUnusable reports whether err blames the recording or the question.
func IsUnusable(err error) bool { return errors.As(err, new(*UnusableError)) }

func unusablef(format string, args ...any) error {
	return &UnusableError{fmt.Errorf(format, args...)}
}

// Run is a checked recording, with the quota kind and settings to replay it under.
// It is immutable and safe for concurrent use.
type Run struct {
	Meta trace.Meta

	events   []allocator.Event
	program  *allocator.Program
	recorded allocator.Settings
	outside  *proto.Bytes // memory outside the allocator; nil if unknown
	gaps     gaps
	hints    Hints
	stacks   *trace.Recording // the recording as read; nil if it has no Python stacks
	// likeliest is another reading of the recording, if program is only the safest.
	likeliest  *allocator.Program
	exhaustive bool
	estimated  bool // the events stand in for a history that began late
	question
}

// Read reads one device of a trace or snapshot without checking it.
func Read(path string, device int) (*trace.Recording, error) {
	rec, err := trace.Open(path, device)
	switch {
	case errors.Is(err, snapshot.ErrNoHistory):
		return nil, unusablef("%w; %s", err, recordAdvice)
	case err != nil:
		return nil, &UnusableError{err}
	}
	return rec, nil
}

// Open is Read followed by New. Its errors name the file.
func Open(path string, device int, stop func() bool) (*Run, error) {
	rec, err := Read(path, device)
	if err != nil {
		return nil, err
	}
	r, err := New(rec, stop)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return r, nil
}

// New checks a recording against the allocator model, and refuses one that is empty or whose initial
// state is unknown. The result answers for allocator caps under the recorded settings; see With.
func New(rec *trace.Recording, stop func() bool) (*Run, error) {
	switch {
	case len(rec.Events) == 0:
		return nil, unusablef("the recording has no events; %s", recordAdvice)
	case rec.Meta.Truncated:
		return nil, unusablef("the start of the recording was lost, so it cannot be replayed; %s", recordAdvice)
	case rec.Missing.Start:
		return nil, unusablef("the recording began after the model was loaded, or lost its start. Use the PyTorch snapshot that it was made from; %s", recordAdvice)
	}
	settings, err := rec.Meta.AllocatorSettings()
	if err != nil {
		return nil, unusablef("it was recorded under settings that cannot be replayed: %w", err)
	}
	r := &Run{Meta: rec.Meta, events: rec.Events, gaps: findGaps(rec), hints: readHints(rec.Meta)}
	if r.gaps.Convolutions && !r.hints.Virtual {
		r.gaps.notes = append(r.gaps.notes, "the job has convolutions, which use smaller workspaces when memory is short: it may fit in less")
	}
	r.gaps.capped, settings.Fraction = settings.Fraction > 0 && settings.Fraction < 1, 0
	r.recorded, r.question = settings, question{kind: proto.QuotaAllocator, wanted: settings}
	if outside, known := rec.Meta.OutsideAllocator(); known {
		r.outside = &outside
	}
	if r.hints.ColdCompile == nil {
		r.hints.ColdCompile = new(showsAutotuning(rec.Events))
	}
	if r.hints.HandledOOMs && r.gaps.ooms > 0 {
		r.events = slices.DeleteFunc(slices.Clone(r.events), func(e allocator.Event) bool { return e.Action == allocator.OOM })
		r.gaps.notes = append(r.gaps.notes, "cuDNN was refused a workspace and used a smaller one: with more memory the job takes more")
	}
	if r.hints.Stopped {
		r.gaps.notes = append(r.gaps.notes, StoppedNote)
	}
	if err := r.compile(stop); err != nil {
		return nil, err
	}
	r.makeWorkspacesOptional()
	r.gaps.failed = r.hints.Failed && r.gaps.refused == nil
	if rec.HasStacks() {
		r.stacks = rec
	}
	return r, nil
}

// compile checks the events, and takes out what only the recorded limit caused.
func (r *Run) compile(stop func() bool) error {
	program, err := allocator.Compile(r.events)
	if err != nil {
		return &UnusableError{err}
	}
	matched, report, err := program.MatchTieRules(r.recorded, stop)
	if err != nil {
		return err
	}
	r.recorded, r.wanted = matched, matched
	g := &r.gaps
	if r.program, g.mismatches = program, report.Mismatches; g.mismatches > 0 {
		if err := r.inferSettings(stop); err != nil {
			return err
		}
	}
	if err := r.serveRefused(); err != nil {
		return &UnusableError{err}
	}
	releases := findReleases(r.events, r.recorded)
	// A partial release is replayed as a whole one, so only what precedes it can be checked.
	forced := slices.IndexFunc(releases, func(rel release) bool { return rel.demand > 0 })
	if g.mismatches > 0 && forced >= 0 && releasesPartly(r.recorded) {
		if matched, err := Check(r.events[:releases[forced].from], r.recorded, stop); err == nil {
			r.recorded, r.wanted = matched, matched
			return r.removeRetries(releases, stop)
		}
	}
	switch {
	case g.mismatches == 0:
		return r.removeRetries(releases, stop)
	case g.Before > 0, g.pools && !allocator.IsNewerTorch(r.Meta.Stack.Torch):
		return nil
	}
	return r.acceptUnexplained(report)
}

// FromProgram wraps what a memory model predicts. outside is the process's memory
// outside the allocator, 0 if unknown.
func FromProgram(p *allocator.Program, ties allocator.TieRules, meta trace.Meta, outside proto.Bytes) *Run {
	settings := allocator.Settings{}.WithTies(ties)
	r := &Run{Meta: meta, program: p, recorded: settings, exhaustive: true, question: question{kind: proto.QuotaAllocator, wanted: settings}}
	if outside > 0 {
		r.outside = &outside
	}
	return r
}

// Events returns the events that are replayed. Callers must not change them.
func (r *Run) Events() []allocator.Event { return r.events }

// Check fails unless the model reproduces every address of a recording. It returns the
// settings with the tie rules under which it does.
func Check(events []allocator.Event, recorded allocator.Settings, stop func() bool) (allocator.Settings, error) {
	program, err := allocator.Compile(events)
	if err != nil {
		return recorded, &UnusableError{err}
	}
	matched, report, err := program.MatchTieRules(recorded, stop)
	if err == nil && report.Mismatches > 0 {
		err = mismatchError(report)
	}
	return matched, err
}

func mismatchError(report allocator.SelfCheckReport) error {
	return unusablef("the recording fails its self-check (%d mismatches): PyTorch's allocator did something that is not modelled: %s", report.Mismatches, report.First)
}
