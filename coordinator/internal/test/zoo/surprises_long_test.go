//go:build long

package zoo

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/proto"
)

// TestZooSurprises has each of the zoo's jobs meet a new size as it is, and another one after it has grown. It takes
// -zoo.seed and -zoo.n.
func TestZooSurprises(t *testing.T) {
	for seed := *firstZooSeed; seed < *firstZooSeed+*zooJobCount; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			z := newZooRig(t, seed)
			if z.questions.IntN(2) == 0 {
				z.Install(toyfleet.SmallScript)
			}
			z.SweepToy(toyfleet.Matrix{Name: "zoo", Axes: z.job.axes(), More: toyfleet.WithPolicy})

			how := z.meetNewSize("steady")
			if z.CountIncreases() > 0 || hasNewVersion(z.Rig) {
				t.Errorf("the job is taken to have changed after %s, although it is steady: %s", how, z.job)
			}

			// The largest cell grows by a tenth, and by more than noise can hide.
			largest := z.job.largest()
			growth := max(z.needAt(largest)/10, 100*proto.MiB+3*z.job.noise)
			z.Toy.Activations = growth / proto.Bytes(largest.SeqLen*largest.Batch)
			how = z.meetNewSize("grown")
			if z.CountIncreases() == 0 && !hasNewVersion(z.Rig) {
				t.Errorf("growth by %s is not noticed after %s: %s", growth.InMiB(), how, z.job)
			}
		})
	}
}

// meetNewSize has the fleet run a size that it has not run before, for a report or for another team. It says which.
func (z *zooRig) meetNewSize(team string) (how string) {
	defer z.RestLong()
	size, isTooLow := z.drawNewSize()
	// The report of a job whose cap was enough would be for a reason of its own, so a grown job sends none.
	if z.questions.IntN(2) == 0 && (isTooLow || z.Toy.Activations == 0) {
		z.ReportOutOfMemory(size)
		return fmt.Sprint("a report of ", size)
	}
	axes := fmt.Sprintf("seq_len: [%d], batch: [%d]", size.SeqLen, size.Batch)
	z.SweepToy(toyfleet.Matrix{Name: team, Axes: axes})
	return fmt.Sprint("a sweep of ", size)
}

// drawNewSize prefers one whose quota is too low even without noise, and reports whether it has found one.
func (z *zooRig) drawNewSize() (size facts.Size, isTooLow bool) {
	const tries = 30
	hasRun := map[facts.Size]bool{}
	for _, run := range z.Toy.Runs {
		hasRun[facts.Size{SeqLen: run.Cell.SeqLen, Batch: run.Cell.Batch}] = true
	}
	for range tries {
		drawn := z.job.drawSize(z.questions)
		answer := z.askQuota(byQuota, drawn)
		if hasRun[drawn] || answer.limit == 0 {
			continue
		}
		size = drawn
		if z.findLack(size, answer.limit, 0) > z.job.noise {
			return size, true
		}
	}
	return size, false
}

func hasNewVersion(r *toyfleet.Rig) bool {
	for _, job := range r.Replica.View().Jobs.Known {
		if job.Copies[0].Version != "" {
			return true
		}
	}
	return false
}
