package registry

import "github.com/oomfleet/oomfleet/proto"

// lacksSteps reports whether a run is the recording of a user's job that does not show which sizes the job has reached.
// Agents up to 0.14.0 made such recordings, and a coordinator of such a release kept the steps from being stored.
func (r *Record) lacksSteps(run *Run) bool {
	isRecording := run.Kind == proto.TaskRecord && run.Outcome.Verdict() == proto.VerdictPass
	isReplay := r.Key.Origin == proto.OriginSimulated && run.Stack.GPUKind() != proto.GPUVirtual
	hasRunJob := r.Cell.Workload.IsUsersOwn() && !isReplay
	return isRecording && hasRunJob && run.Steps == nil
}

// FindRecordingWithoutSteps returns the measurement's last recording that lacks its steps, or nil.
func (r *Record) FindRecordingWithoutSteps() (last *Run) {
	for i := range r.Runs {
		if r.lacksSteps(&r.Runs[i]) {
			last = &r.Runs[i]
		}
	}
	return last
}
