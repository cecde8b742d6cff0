package esmfold

import (
	"maps"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
)

// expandableTimeRatio is how much longer ESMFold takes with expandable segments. On an H200, a loop over eleven proteins
// took 18.9 s instead of 17.5 s. Emptying the cache cost nothing (docs/measured).
const expandableTimeRatio = 1.08

// EstimateTimeRatio returns the run time of a changed job divided by that of the original job, for the same inputs. It
// is 0 for a workload without a built-in time model.
func EstimateTimeRatio(before, after answer.Job) float64 {
	after.Loop.Counts = before.Loop.Counts
	was, now := estimateSeconds(before), estimateSeconds(after)
	if was == 0 {
		return 0
	}
	if !maps.Equal(before.Env, after.Env) { // expandable segments are the only remedy that changes the environment
		now *= expandableTimeRatio
	}
	return now / was
}

// estimateSeconds sums the forward time of the job's inputs. A length without a count is taken to occur once.
func estimateSeconds(j answer.Job) (seconds float64) {
	model, err := workloads.Open(j.Workload, j.Params)
	hasInput := j.SeqLen > 0 || j.Lengths != nil // a search that found nothing has none
	if err != nil || j.Batch < 1 || !hasInput {
		return 0
	}
	if j.Lengths == nil {
		j.Lengths = answer.Lengths{j.SeqLen}
	}
	for _, length := range j.Lengths {
		batch := max(j.Batch, j.Loop.MaxTokens/length)
		seconds += float64(max(1, j.Loop.Counts[length])) * model.Seconds(length, batch, j.ChunkSize) / float64(batch)
	}
	return seconds
}
