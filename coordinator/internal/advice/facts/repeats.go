package facts

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Runs under a quota can show that a job varies, but not by how much: those that would take most run out of memory
// before their peak. Only recordings are a fair sample, so a cell whose runs differ is recorded again.

const (
	// RecordingsOfNoise is how many recordings a cell gets if it varies at random. If all amounts in a range are
	// equally likely, the lowest of so many plus twice their spread falls short of its end once in 2^11 cells.
	RecordingsOfNoise = 12
	// recordingsOfAdaptive is how many must agree to show that a job differs only where it catches an error.
	recordingsOfAdaptive = 3
)

// CountWantedRecordings returns how many recordings a measurement needs, given what its runs have shown so far.
func CountWantedRecordings(r *registry.Record) int {
	if esmfold.TraitsOf(r.Cell.Workload.Name).ExactModel {
		return 0
	}
	runs := listRunsUpToResult(r)
	runsDiffer := findLargestDifference(runs, isAnyPair) > Tolerance
	recordingsDiffer := findLargestDifference(runs, areRecordings) > Tolerance
	adapts := slices.ContainsFunc(runs, hasCaughtOutOfMemory) && !recordingsDiffer
	switch {
	case adapts && runsDiffer:
		return recordingsOfAdaptive
	case adapts:
		return 0
	case runsDiffer, hasFailedAboveRecording(r), hasAllocatedOtherwise(r):
		return RecordingsOfNoise
	}
	return 0
}

// listRunsUpToResult leaves out the runs that were added to a finished cell. The job may have been changed by then.
func listRunsUpToResult(r *registry.Record) []registry.Run {
	isLater := func(run registry.Run) bool { return r.Settled != nil && run.Index > r.Settled.Index }
	if firstLater := slices.IndexFunc(r.Runs, isLater); firstLater >= 0 {
		return r.Runs[:firstLater]
	}
	return r.Runs
}

// hasFailedAboveRecording reports whether a run has failed under a cap that is enough for the first recording.
func hasFailedAboveRecording(r *registry.Record) bool {
	first := r.Recording()
	if first == nil || first.Meters.PeakReserved == nil || r.Cell.QuotaKind != proto.QuotaAllocator {
		return false
	}

	// The uncapped peak is usually enough. But with expandable segments, PyTorch holds the whole of a request against
	// the cap, although it maps only the pages that are missing. The replay of the recording knows that.
	enough := max(*first.Meters.PeakReserved, findReplayedBoundary(r, first))
	return slices.ContainsFunc(r.Runs, func(run registry.Run) bool {
		isComparable := run.Stack.Torch == first.Stack.Torch && run.Outcome == proto.OutcomeOOMQuota
		return isComparable && run.Quota >= enough
	})
}

// findReplayedBoundary returns the boundary that the replay of a cell's recording gave, or 0 if there was none.
func findReplayedBoundary(r *registry.Record, recording *registry.Run) proto.Bytes {
	switch r.PredictedFrom() {
	case proto.FromRecording:
		return r.Prediction.Boundary.Boundary
	case proto.FromProbe:
		if lesson := r.Prediction.Lesson; recording.Trace != nil && lesson.Trace == recording.Trace.Digest {
			return lesson.Said.Boundary
		}
	}
	return 0
}

// hasAllocatedOtherwise reports whether a test run has asked for other blocks than the cell's own recording. If it has
// run out of memory early, its peak does not show that.
func hasAllocatedOtherwise(r *registry.Record) bool {
	first := r.Recording()
	hasTrace := first != nil && first.Trace != nil
	if !hasTrace || r.PredictedFrom() != proto.FromProbe {
		return false
	}
	lesson := r.Prediction.Lesson
	return lesson.Kind == proto.LessonExtra && lesson.Trace == first.Trace.Digest
}

func isRecording(run *registry.Run) bool {
	return run.Kind == proto.TaskRecord && run.Outcome.Verdict() == proto.VerdictPass
}

func areRecordings(one, other *registry.Run) bool { return isRecording(one) && isRecording(other) }

// wasRecordedAgain reports whether some runs have more recordings than anything but noise asks for.
func wasRecordedAgain(runs []registry.Run) bool {
	recordings := 0
	for i := range runs {
		if isRecording(&runs[i]) {
			recordings++
		}
	}
	return recordings > recordingsOfAdaptive
}

// keepsVarying reports whether two runs have each had more tensors than a later one that passed. Neither a single high
// run explains that, nor a job that has grown meanwhile.
func keepsVarying(runs []registry.Run) bool {
	highRuns := 0
	lowestLater := map[string]proto.Bytes{} // by the version of torch
	for _, run := range slices.Backward(runs) {
		if run.Meters.PeakAllocated == nil || !run.Outcome.Known() {
			continue
		}
		tensors := *run.Meters.PeakAllocated
		lowest, hasLater := lowestLater[run.Stack.Torch]
		if hasLater && tensors > lowest+Tolerance {
			highRuns++
		}
		isLowest := !hasLater || tensors < lowest
		if isLowest && run.Outcome.Verdict() == proto.VerdictPass {
			lowestLater[run.Stack.Torch] = tensors
		}
	}
	return highRuns >= 2
}
