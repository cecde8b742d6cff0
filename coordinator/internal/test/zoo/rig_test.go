//go:build long

package zoo

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// Each job is asked about so many random sizes, and so many times in each way that is about a set of sizes.
	zooSizes = 60
	zooSets  = 3
	// zooRangeStep stands for a Slurm table's --range-step, at the zoo's short lengths.
	zooRangeStep = 32
)

// zooRig is a fleet with one job of the zoo. It asks questions that do not depend on what the fleet has done, and
// judges each trusted answer by running the job under it.
type zooRig struct {
	*toyfleet.Rig
	job *zooJob
	// questions draws the sizes that are asked about, and the noise of the runs under the answers.
	questions *rand.Rand
	// orders draws the order of the inputs in a loop.
	orders  *rand.Rand
	index   quota.Index
	replays replay.Answers
	score   zooScore
}

func newZooRig(t testing.TB, seed uint64) *zooRig {
	z := &zooRig{
		Rig:       toyfleet.NewToyRig(t, sim.Driver),
		job:       drawZooJob(seed),
		questions: rand.New(rand.NewPCG(seed, 1)),
		orders:    rand.New(rand.NewPCG(seed, 3)),
	}
	z.Toy.Shape = z.job
	if z.job.noise > 0 {
		runs := rand.New(rand.NewPCG(seed, 2))
		z.Toy.Noise = func() proto.Bytes { return z.job.drawNoise(runs) }
	}
	return z
}

// adviser keeps its caches from one question to the next, as a coordinator does.
func (z *zooRig) adviser() quota.Adviser {
	a := z.FullAdviser()
	a.Index = &z.index
	a.Library.Answers = &z.replays
	return a
}

func zooQuestion(size facts.Size) answer.Question {
	return answer.Question{
		Subject: answer.Subject{Workload: toyfleet.Workload, Driver: answer.AllDrivers},
		SeqLen:  size.SeqLen,
		Batch:   size.Batch,
		Kind:    proto.QuotaAllocator,
		Origin:  proto.OriginSimulated,
	}
}

// needAt returns the true boundary of the job's unluckiest run.
func (z *zooRig) needAt(size facts.Size) proto.Bytes {
	return z.FindBoundary(proto.Cell{SeqLen: size.SeqLen, Batch: size.Batch}) + z.job.noise
}

// findLack returns how much higher a cap must be for one run to pass, or 0 if it does.
func (z *zooRig) findLack(size facts.Size, limit, noise proto.Bytes) proto.Bytes {
	return z.findLackOf(z.Toy.Allocations(proto.Cell{SeqLen: size.SeqLen, Batch: size.Batch}, noise), limit)
}

func (z *zooRig) findLackOf(events []allocator.Event, limit proto.Bytes) (lack proto.Bytes) {
	program, err := allocator.Compile(events)
	z.Must(err)
	for {
		options := allocator.ReplayOptions{Limit: allocator.Limit{Cap: int64(limit + lack)}}
		if !program.Replay(allocator.Settings{}, options).OOM {
			return lack
		}
		lack += proto.DefaultStep
	}
}

// zooAnswer is a cap for some sizes. A refusal is one that is not trusted.
type zooAnswer struct {
	way       zooWay
	limit     proto.Bytes
	isTrusted bool
	sizes     []facts.Size
}

// judge runs each of an answer's sizes once. Those of a range also run in one process.
func (z *zooRig) judge(a zooAnswer) {
	noise := z.job.drawNoise(z.questions)
	count := &z.score.ways[a.way]
	count.asked++
	if !a.isTrusted {
		return
	}
	count.trusted++
	for _, size := range a.sizes {
		if lack := z.findLack(size, a.limit, noise); lack > 0 {
			z.addMiss(a, fmt.Sprintf("length %d at batch %d", size.SeqLen, size.Batch), lack)
			return
		}
	}
	if a.way != byRange && a.way != bySlurmRow {
		return
	}
	if lack := z.findLackOf(z.Toy.DrawLoop(a.sizes, noise, z.orders), a.limit); lack > 0 {
		z.addMiss(a, fmt.Sprintf("a loop from %v to %v", a.sizes[0], a.sizes[len(a.sizes)-1]), lack)
	}
}

func (z *zooRig) addMiss(a zooAnswer, what string, lack proto.Bytes) {
	count := &z.score.ways[a.way]
	count.tooLow++
	count.worst = max(count.worst, float64(lack)/float64(a.limit+lack))
	miss := fmt.Sprintf("%s: %s gets %s, and needs %s more", a.way, what, a.limit.InMiB(), lack.InMiB())
	z.score.misses = append(z.score.misses, miss)
}

// judgeSingle is judge for the answer about one size, whose waste counts too.
func (z *zooRig) judgeSingle(a zooAnswer) {
	z.judge(a)
	if a.isTrusted {
		count := &z.score.ways[a.way]
		count.waste = append(count.waste, float64(a.limit)/float64(z.needAt(a.sizes[0]))-1)
	}
}

func (z *zooRig) askQuota(way zooWay, size facts.Size) zooAnswer {
	r, err := z.adviser().Recommend(zooQuestion(size))
	return zooAnswer{way, r.AllocatorCap, err == nil && r.Trusted, []facts.Size{size}}
}

// askAboutSizes asks for the quotas and the formula's values of random sizes.
func (z *zooRig) askAboutSizes(count int) {
	answers := toyfleet.Answers{Adviser: z.adviser(), Book: revision.Open(z.Replica.View(), &z.index)}
	caps := answers.Caps(answer.AllDrivers)
	for range count {
		size := z.job.drawSize(z.questions)
		z.judgeSingle(z.askQuota(byQuota, size))
		piece, hasPiece := toyfleet.PieceAt(caps, size)
		limit := piece.Bytes(size.SeqLen, size.Batch)
		z.judgeSingle(zooAnswer{byFormula, limit, hasPiece && *piece.Trusted, []facts.Size{size}})
	}
}

// askAboutSets asks once in each way that is about many sizes.
func (z *zooRig) askAboutSets() {
	one := z.job.drawSize(z.questions)
	other := z.job.drawSize(z.questions)
	z.askRange(byRange, proto.Range{min(one.SeqLen, other.SeqLen), max(one.SeqLen, other.SeqLen)}, one.Batch)

	// The ranges of a table begin at its --from, which is 1 unless the operator has thought of it.
	from := drawOneOf(z.questions, 1, z.job.smallest().SeqLen)
	to := min(z.job.largest().SeqLen, (other.SeqLen/zooRangeStep+1)*zooRangeStep)
	z.askRange(bySlurmRow, proto.Range{from, to}, other.Batch)

	z.askLongest(other)
	if len(z.job.batches) > 1 {
		z.askLargestBatch(one)
	}
}

func (z *zooRig) askRange(way zooWay, lengths proto.Range, batch int) {
	members := listSizesIn(proto.Domain{SeqLen: lengths, Batch: facts.Only(batch)})
	asked := lists.Map(members, func(s facts.Size) int { return s.SeqLen })
	r, err := z.adviser().Answer(answer.Job{Question: zooQuestion(facts.Size{Batch: batch}), Lengths: asked})
	z.judge(zooAnswer{way, r.AllocatorCap, err == nil && r.Trusted, members})
}

// limitAround returns a cap that leaves a size a little room.
func (z *zooRig) limitAround(size facts.Size) proto.Bytes {
	need := z.needAt(size)
	return (need + need/20).RoundUp(proto.DefaultStep)
}

func (z *zooRig) askLongest(around facts.Size) {
	limit := z.limitAround(around)
	largest, err := z.adviser().FindLargest(zooQuestion(facts.Size{Batch: around.Batch}), limit)
	lengths := proto.Range{z.job.smallest().SeqLen, largest.Value}
	members := listSizesIn(proto.Domain{SeqLen: lengths, Batch: facts.Only(around.Batch)})
	z.judge(zooAnswer{byMaxSeqLen, limit, err == nil && largest.At.Trusted, members})
}

func (z *zooRig) askLargestBatch(around facts.Size) {
	limit := z.limitAround(around)
	largest, err := z.adviser().FindLargest(zooQuestion(facts.Size{SeqLen: around.SeqLen}), limit)
	batches := proto.Range{z.job.smallest().Batch, largest.Value}
	members := listSizesIn(proto.Domain{SeqLen: facts.Only(around.SeqLen), Batch: batches})
	z.judge(zooAnswer{byMaxBatch, limit, err == nil && largest.At.Trusted, members})
}

// askAboutRuns asks for the quota of each size that has run. It comes last, since those sizes depend on the fleet.
func (z *zooRig) askAboutRuns() {
	var sizes []facts.Size
	for _, run := range z.Toy.Runs {
		sizes = lists.AddNew(sizes, facts.Size{SeqLen: run.Cell.SeqLen, Batch: run.Cell.Batch})
	}
	for _, size := range sizes {
		z.judgeSingle(z.askQuota(byQuotaOfRun, size))
	}
}

func listSizesIn(d proto.Domain) (sizes []facts.Size) {
	for batch := d.Batch[0]; batch <= d.Batch[1]; batch++ {
		for length := d.SeqLen[0]; length <= d.SeqLen[1]; length++ {
			sizes = append(sizes, facts.Size{SeqLen: length, Batch: batch})
		}
	}
	return sizes
}
