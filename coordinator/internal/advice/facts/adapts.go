package facts

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// HasAdapted reports whether one of the cell's runs has gone on without a workspace that it was refused, as cuDNN does.
// A run that passes after a refusal has, since none passes in which such an error reaches the job's own code.
func (f *Fact) HasAdapted() bool {
	p := f.Prediction
	hasLesson := p != nil && p.Lesson != nil && p.Lesson.Kind == proto.LessonWorkspace
	return hasLesson || f.hasCaughtOutOfMemory()
}

// MayAdapt is HasAdapted, but also counts a run that went on after one refusal and failed at a later one.
func (f *Fact) MayAdapt() bool {
	wentOn := func(run registry.Run) bool { return run.Meters.NumOOMs != nil && *run.Meters.NumOOMs > 1 }
	return f.HasAdapted() || slices.ContainsFunc(f.record.Runs, wentOn)
}

// UsesFFT reports whether the cell's recording has made plans of cuFFT.
func (f *Fact) UsesFFT() bool { return f.Recording != nil && f.Recording.FFTPlans.Cached > 0 }

// HasAdapted reports whether one of the job's cells has.
func (k *Knowledge) HasAdapted() bool {
	return k.Cells.Overview().Any(func(t *Traits) bool { return t.hasAdapted })
}
