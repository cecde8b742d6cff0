package jumps

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// A fall between two lengths shows only a part of a job's noise: its growth hides some, and two runs seldom lie at the
// two extremes.
const noiseOverFall = 4

// No change by more than one part in mostNoiseShare of the peak passes for noise, since a job may also switch twice.
const mostNoiseShare = 4

// findNoise returns by how much a job's peak may vary from run to run, or 0 if nothing shows that it does. A switch of
// algorithm can make the peak fall once as the length grows. Only noise makes it fall again and again.
func findNoise(runs []Run) (noise int64) {
	for _, row := range lists.Group(runs, func(r Run) int { return r.Batch }) {
		row = slices.SortedFunc(slices.Values(row), func(a, b Run) int { return a.SeqLen - b.SeqLen })
		var falls []int64
		for i := 1; i < len(row); i++ {
			if fall := row[i-1].Peak - row[i].Peak; float64(fall) > row[i].tolerance() {
				falls = append(falls, fall)
			}
		}
		if len(falls) >= 2 {
			slices.Sort(falls)
			noise = max(noise, noiseOverFall*falls[len(falls)-2])
		}
	}
	return noise
}

// least returns the smallest jump that counts in this job, for a run with some peak.
func (s splitter) least(peak int64) int64 { return max(Least(peak), min(s.noise, peak/mostNoiseShare)) }
