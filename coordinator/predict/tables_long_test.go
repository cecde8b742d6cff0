//go:build long

package predict

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/envelope"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// Without a memory model, the swept cells are all that a fleet knows. Their allowance must cover every other size.
func TestNoSweptSubsetGivesACapBelowABoundary(t *testing.T) {
	protein := proto.Workload{Name: workloads.ESMFold, Params: map[string]string{"model": "one that is not built in"}}
	pr := newBench(t).predictor()
	for _, job := range []struct {
		name            string
		workload        proto.Workload
		chunk, shortest int
		weights         proto.Bytes
	}{
		{"esmfold", protein, 0, 128, 8044}, {"esmfold", protein, 64, 128, 8044},
		{"gpt", proto.Workload{Name: "gpt"}, 0, 128, 900}, {"encoder", proto.Workload{Name: "encoder"}, 0, 256, 60},
	} {
		tb, random, asked, least := readTable(t, job.name, job.chunk, job.shortest), rand.New(rand.NewPCG(*tableSeed, 52)), 0, 1.0
		for range *tableSweeps {
			swept := tb.drawSweep(random)
			formulas, fleet := fitBoundaries(t, pr, proto.Cell{Workload: job.workload, ChunkSize: job.chunk}, swept, job.weights*proto.MiB)
			var low []string
			for batch, row := range tb.rows {
				for length := tb.shortest; length < tb.shortest+len(row); length++ {
					if !slices.ContainsFunc(slices.Collect(maps.Keys(swept)), func(s envelope.Size) bool { return s.SeqLen >= length && s.Batch >= batch }) {
						continue
					}
					r, _ := fleet.Recommend(answer.Question{Subject: answer.Subject{Workload: job.workload.Name,
						ChunkSize: job.chunk}, SeqLen: length, Batch: batch, Kind: proto.QuotaAllocator})
					limit, need := r.AllocatorCap, tb.need(length, batch)
					if formula, covered := capAt(formulas, length, batch); covered {
						limit = min(limit, formula)
					}
					if asked, least = asked+1, min(least, float64(limit)/float64(need)-1); limit < need || r.UpperBound {
						low = append(low, fmt.Sprintf("L%d B%d gets %s and needs %s", length, batch, limit, need))
					}
				}
			}
			if len(low) > 0 {
				t.Errorf("%s, chunk %d, seed %d, swept %v: %d sizes are too low or called a bound: %q", job.name, job.chunk, *tableSeed, swept, len(low), low[:min(3, len(low))])
			}
		}
		t.Logf("%s, chunk %d: %d sizes, the closest %.1f %% above its boundary", job.name, job.chunk, asked, 100*least)
	}
}
