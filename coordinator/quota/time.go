package quota

import (
	"maps"

	"github.com/oomfleet/oomfleet/internal/advice/workloads"
)

// expandableTimeRatio is what expandable segments cost a loop of eleven proteins at its
// cap on an H200: 18.9 s against 17.5 s. Emptying the cache cost nothing (docs/measured).
const expandableTimeRatio = 1.08

// estimateTimeRatio returns how much longer a changed job takes for the same inputs, by
// the built-in times; 0 for a workload that has none.
func estimateTimeRatio(before, after Job) float64 {
	after.Loop.Counts = before.Loop.Counts
	was, now := before.estimateSeconds(), after.estimateSeconds()
	if was == 0 {
		return 0
	}
	if !maps.Equal(before.Env, after.Env) { // no other remedy sets a variable
		now *= expandableTimeRatio
	}
	return now / was
}

// estimateSeconds returns the forward time of the job's inputs, each length counted as
// often as it occurs, or once.
func (j Job) estimateSeconds() (seconds float64) {
	model, err := workloads.Open(j.Workload, j.Params)
	if err != nil || j.Batch < 1 {
		return 0
	}
	if j.Lengths == nil {
		j.Lengths = Lengths{j.SeqLen}
	}
	for _, length := range j.Lengths {
		batch := max(j.Batch, j.Loop.MaxTokens/length)
		seconds += float64(max(1, j.Loop.Counts[length])) * model.Seconds(length, batch, j.ChunkSize) / float64(batch)
	}
	return seconds
}
