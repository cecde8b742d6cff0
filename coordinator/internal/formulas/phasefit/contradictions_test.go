package phasefit

import (
	"encoding/json"
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/oomfleet/oomfleet/proto"
)

// drawContradictions returns the samples of a job that has changed between its runs. Each comes from one of two
// states of the job, or from a memory model of either, or is simply wrong.
func drawContradictions(t *rapid.T) Job {
	amount := func(name string, most int) proto.Bytes {
		return proto.Bytes(rapid.IntRange(1, most).Draw(t, name)) * proto.MiB
	}
	weights := []proto.Bytes{amount("weights", 20_000), amount("later weights", 20_000)}
	perToken := amount("per token", 16)
	job := Job{
		Weights: rapid.SampledFrom(append([]proto.Bytes{0}, weights...)).Draw(t, "counted weights"),
		Context: rapid.SampledFrom([]proto.Bytes{0, 600 * proto.MiB}).Draw(t, "context"),
	}
	lengths := rapid.SliceOfNDistinct(rapid.IntRange(1, 4096), 1, 12, rapid.ID).Draw(t, "lengths")
	batches := rapid.SliceOfNDistinct(rapid.IntRange(1, 64), 1, 2, rapid.ID).Draw(t, "batches")
	hasModel := rapid.Bool().Draw(t, "has a model")
	for _, batch := range batches {
		for _, length := range lengths {
			fixed := rapid.SampledFrom(weights).Draw(t, "state")
			sample := Sample{SeqLen: length, Batch: batch, Bytes: fixed + perToken*proto.Bytes(length*batch)}
			if rapid.IntRange(0, 9).Draw(t, "is wrong") == 0 {
				sample.Bytes = amount("wrong peak", 100_000)
			}
			if hasModel && rapid.Bool().Draw(t, "is from the model") {
				sample.Fixed = min(fixed, sample.Bytes)
			}
			sample.IsGuess = rapid.Bool().Draw(t, "is a guess")
			sample.PhaseName = rapid.SampledFrom([]string{"", loading}).Draw(t, "phase")
			job.Samples = append(job.Samples, sample)
		}
	}
	return job
}

func TestSamplesThatContradictEachOtherGetAFitThatStatesItsError(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		job := drawContradictions(t)
		fit, _ := Fit(job)
		if _, err := json.Marshal(fit); err != nil || len(fit.Phases) == 0 {
			t.Fatalf("the fit cannot be stored: %+v, %v", fit, err)
		}
		for _, phase := range fit.Phases {
			for _, term := range phase.Terms {
				if term.Bytes < 0 {
					t.Fatalf("a term is negative: %+v", fit)
				}
			}
		}
		for _, s := range job.Samples {
			peak, _ := fit.Peak(s.SeqLen, s.Batch)
			miss := math.Abs(peak/float64(s.Bytes) - 1)
			if mayBeLeftOut := s.IsGuess && fit.RunsOnly; miss > fit.MaxError && !mayBeLeftOut {
				t.Fatalf("the fit misses %+v by %f, and states %f", s, miss, fit.MaxError)
			}
		}
	})
}
