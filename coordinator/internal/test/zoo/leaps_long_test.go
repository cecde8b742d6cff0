//go:build long

package zoo

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// leapsMedianWaste is the most by which the median cap may exceed what a run without one reserves.
const leapsMedianWaste = 0.30

// leapsScore has the answers of some convolutional jobs. Their waste is over what a run without a cap reserves.
type leapsScore struct {
	mu               sync.Mutex
	quotas, formulas zooCount
	// slower counts the trusted caps under which a convolution did without its workspace.
	slower int
}

func TestLeapingWorkspaces(t *testing.T) {
	score := new(leapsScore)
	t.Run("seed", func(t *testing.T) {
		for seed := *firstZooSeed; seed < *firstZooSeed+*zooJobCount; seed++ {
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				t.Parallel()
				score.add(t, toyfleet.Convolutions{Network: toyfleet.UNet + toyfleet.Network(seed%3), Seed: seed})
			})
		}
	})
	t.Logf("quotas: %s\nformulas: %s\n%d ran without a workspace", score.quotas, score.formulas, score.slower)
	for _, count := range []zooCount{score.quotas, score.formulas} {
		if float64(count.trusted) < zooLeastTrusted*float64(count.asked) || count.wasteAt(50) > leapsMedianWaste {
			t.Errorf("too few are trusted, or they waste too much: %s", count)
		}
	}
}

// add sweeps a job, and runs it under the answers for random sizes. Every other job is swept at two batch sizes.
func (s *leapsScore) add(t *testing.T, job toyfleet.Convolutions) {
	z := &zooRig{Rig: toyfleet.NewToyRig(t, sim.Driver)}
	z.Toy.Model = toyfleet.Model{Weights: 8 * proto.MiB, Convolutions: job}
	batches := [][]int{{2, 8}, {4}}[job.Seed%2]
	axes := "seq_len: [256, 384, 512], batch: " + strings.ReplaceAll(fmt.Sprint(batches), " ", ", ")
	z.SweepToy(toyfleet.Matrix{Name: "a", Axes: axes})

	answers := toyfleet.Answers{Adviser: z.adviser(), Book: revision.Open(z.Replica.View(), &z.index)}
	caps := answers.Caps(answer.AllDrivers)
	batchRange := proto.Range{batches[0], slices.Max(batches)}
	swept := listSizesIn(proto.Domain{SeqLen: proto.Range{256, 512}, Batch: batchRange})
	draw := rand.New(rand.NewPCG(job.Seed, 1))
	for range zooSizes {
		size := drawOneOf(draw, swept...)
		s.judge(z, &s.quotas, z.askQuota(byQuota, size))
		piece, hasPiece := toyfleet.PieceAt(caps, size)
		limit := piece.Bytes(size.SeqLen, size.Batch)
		s.judge(z, &s.formulas, zooAnswer{byFormula, limit, hasPiece && *piece.Trusted, []facts.Size{size}})
	}
	z.runManyInputs(batches[0], draw)
	for _, run := range z.Toy.Runs {
		a := z.askQuota(byQuotaOfRun, facts.Size{SeqLen: run.Cell.SeqLen, Batch: run.Cell.Batch})
		if z.replay(a.sizes[0], a.limit).OOMs > 0 {
			t.Errorf("%v has run, and is refused memory under its quota of %s", a.sizes[0], a.limit)
		}
	}
}

func (s *leapsScore) judge(z *zooRig, count *zooCount, a zooAnswer) {
	run := z.replay(a.sizes[0], a.limit)
	uncapped := z.replay(a.sizes[0], 0)
	s.mu.Lock()
	defer s.mu.Unlock()
	count.asked++
	if !a.isTrusted {
		return
	}
	count.trusted++
	count.waste = append(count.waste, float64(a.limit)/float64(uncapped.PeakReserved)-1)
	switch {
	case run.OOM:
		count.tooLow++
		z.T.Errorf("the %s of %v is trusted at %s, and the job runs out of memory", a.way, a.sizes[0], a.limit)
	case run.OOMs > 0:
		s.slower++
	}
}

// runManyInputs fails if one process runs out of memory under the trusted quota for its inputs.
func (z *zooRig) runManyInputs(batch int, orders *rand.Rand) {
	var lengths []int
	for length := 256; length <= 512; length += 16 {
		lengths = append(lengths, length)
	}
	r, err := z.adviser().Answer(answer.Job{Question: zooQuestion(facts.Size{Batch: batch}), Lengths: lengths})
	if err != nil || !r.Trusted {
		return
	}
	sizes := lists.Map(lengths, func(length int) facts.Size { return facts.Size{SeqLen: length, Batch: batch} })
	loop, err := allocator.Compile(z.Toy.DrawLoop(sizes, 0, orders))
	z.Must(err)
	options := allocator.ReplayOptions{Limit: allocator.Limit{Cap: int64(r.AllocatorCap)}}
	if loop.WithOptionalWorkspaces(toyfleet.IsWorkspace).Replay(allocator.Settings{}, options).OOM {
		z.T.Errorf("many inputs are trusted at %s, and run out of memory", r.AllocatorCap)
	}
}

// replay runs the job under a cap, or without one if that is 0.
func (z *zooRig) replay(size facts.Size, limit proto.Bytes) allocator.ReplayResult {
	program, err := z.Toy.Compile(proto.Cell{SeqLen: size.SeqLen, Batch: size.Batch}, 0)
	z.Must(err)
	return program.Replay(allocator.Settings{}, allocator.ReplayOptions{Limit: allocator.Limit{Cap: int64(limit)}})
}
