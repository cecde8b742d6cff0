package jobchange

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// withOutputsOf returns a job that knows what a run has written. Agents of 0.8.0 took files for outputs that the job
// never wrote, so what they say is dropped once the job has passed a run of a newer agent.
func withOutputsOf(job registry.Job, r proto.Result) registry.Job {
	manifest := r.Evidence.Manifest
	hasCurrentRules := outputsOf(&job).HasCurrentRules()
	if !manifest.Parts.HasCurrentRules() {
		if hasCurrentRules {
			return job
		}
		return withOutputs(job, manifest.Outputs)
	}
	if !hasCurrentRules && r.Outcome.Verdict() != proto.VerdictPass {
		return job
	}
	job.Outputs = outputsOf(&job).TrustedOutputs()
	job = withOutputs(job, manifest.Outputs)
	job.Outputs = slices.DeleteFunc(job.Outputs, proto.Part.IsCode) // a run that only imports it watches it again
	return job
}

// outputsOf returns as much of a job's watch as decides which outputs count.
func outputsOf(job *registry.Job) proto.JobWatch {
	watch := proto.JobWatch{Outputs: job.Outputs}
	for _, known := range job.Copies {
		watch.Copies = append(watch.Copies, known.JobCopy)
	}
	return watch
}
