package toyfleet

import (
	"math/rand/v2"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/proto"
)

// setRig asks a fleet about many sizes of the toy job at once.
type setRig struct {
	*Rig
	chunkSize int
	index     quota.Index
	replays   replay.Answers
}

func (r *setRig) keptAdviser() quota.Adviser {
	a := r.FullAdviser()
	a.Index = &r.index
	a.Library.Answers = &r.replays
	return a
}

func (r *setRig) questionFor(size facts.Size) answer.Question {
	return answer.Question{
		Subject: answer.Subject{Workload: Workload, Driver: answer.AllDrivers, ChunkSize: r.chunkSize},
		SeqLen:  size.SeqLen,
		Batch:   size.Batch,
		Kind:    proto.QuotaAllocator,
		Origin:  proto.OriginSimulated,
	}
}

func (r *setRig) askAlone(size facts.Size) answer.Recommendation {
	r.T.Helper()
	own, err := r.keptAdviser().Recommend(r.questionFor(size))
	r.Must(err)
	return own
}

func (r *setRig) askRange(from, to int, loop answer.Loop) answer.Recommendation {
	r.T.Helper()
	var lengths answer.Lengths
	for length := from; length <= to; length++ {
		lengths = append(lengths, length)
	}
	whole, err := r.keptAdviser().Answer(
		answer.Job{Question: r.questionFor(facts.Size{Batch: 1}), Lengths: lengths, Loop: loop})
	r.Must(err)
	return whole
}

// passesAlone reports whether a process with a single input gets to its end under a cap.
func (r *setRig) passesAlone(size facts.Size, limit proto.Bytes) bool {
	return r.passes(r.Toy.Allocations(proto.Cell{SeqLen: size.SeqLen, Batch: size.Batch}, 0), limit)
}

func (r *setRig) passes(events []allocator.Event, limit proto.Bytes) bool {
	program, err := allocator.Compile(events)
	r.Must(err)
	options := allocator.ReplayOptions{Limit: allocator.Limit{Cap: int64(limit)}}
	return !program.Replay(allocator.Settings{}, options).OOM
}

// wantCovered fails unless an answer is at least the quota of each size in a domain. If it is trusted, each of those
// quotas must be too, and the job must pass at each size.
func (r *setRig) wantCovered(whole answer.Recommendation, members proto.Domain) {
	r.T.Helper()
	for batch := members.Batch[0]; batch <= members.Batch[1]; batch++ {
		for length := members.SeqLen[0]; length <= members.SeqLen[1]; length++ {
			size := facts.Size{SeqLen: length, Batch: batch}
			own := r.askAlone(size)
			switch {
			case own.AllocatorCap > whole.AllocatorCap || own.Reserve > whole.Reserve:
				r.T.Fatalf("%v gets %+v alone, and only %+v among %v", size, own.Needs, whole.Needs, members)
			case whole.Trusted && !own.Trusted:
				r.T.Fatalf("%v is trusted among %v, but not alone: %v", size, members, own.Reasons)
			case whole.Trusted && !r.passesAlone(size, whole.AllocatorCap):
				r.T.Fatalf("%v runs out of memory under the trusted cap of %s", size, whole.AllocatorCap.InMiB())
			}
		}
	}
}

// wantLargest fails unless a result is trusted, holds for its members, and is the last that does.
func (r *setRig) wantLargest(largest answer.Largest, members proto.Domain) {
	r.T.Helper()
	r.wantCovered(largest.At, members)
	isLast := largest.Next != nil && largest.Next.Quota > largest.Quota
	if !largest.At.Trusted || largest.At.Quota > largest.Quota || !isLast {
		r.T.Errorf("size %d gets %s of %s, with the reasons %v; the next gets %+v",
			largest.Value, largest.At.Quota, largest.Quota, largest.At.Reasons, largest.Next)
	}
}

func singleInputs(from, to int) proto.Domain {
	return proto.Domain{SeqLen: proto.Range{from, to}, Batch: facts.Only(1)}
}

func TestARangeCoversTheLengthsBeforeAFall(t *testing.T) {
	t.Parallel()
	r := &setRig{Rig: NewJumpRig(t, Jump{Falls, 128}), chunkSize: 32}
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [64, 128, 192, 256], chunk_size: [32]"})
	loop := r.askRange(64, 256, answer.Loop{})
	r.wantCovered(loop, singleInputs(64, 256))
	if loop.Trusted {
		t.Error("the loop is trusted, although its replay knows nothing of what length 128 leaves in the cache")
	}
	r.wantCovered(r.askRange(64, 256, answer.Loop{EmptyCache: true}), singleInputs(64, 256))
}

// The cap covers length 128 alone. But its activations can land in a large segment that a longer input has left.
func TestALoopIsNotTrustedIfItsReplayMissesWhatOneInputNeeds(t *testing.T) {
	t.Parallel()
	r := &setRig{Rig: NewJumpRig(t, Jump{Falls, 128}), chunkSize: 32}
	r.Toy.Activations = 4 * proto.MiB
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [64, 128, 192, 256], chunk_size: [32]"})
	loop := r.askRange(128, 256, answer.Loop{})
	var inputs []facts.Size
	for length := 128; length <= 256; length++ {
		inputs = append(inputs, facts.Size{SeqLen: length, Batch: 1})
	}
	orders := rand.New(rand.NewPCG(1, 1))
	failed := 0
	for range 30 {
		if !r.passes(r.Toy.DrawLoop(inputs, 0, orders), loop.AllocatorCap) {
			failed++
		}
	}
	if failed == 0 || loop.Trusted {
		t.Errorf("%d of 30 orders fail under %s, and trusted is %t", failed, loop.AllocatorCap.InMiB(), loop.Trusted)
	}
}

func TestARangeThatBeginsBelowTheSweepIsNotTrusted(t *testing.T) {
	t.Parallel()
	r := &setRig{Rig: NewToyRig(t, sim.Driver)}
	r.Toy.Hump = 500 * proto.MiB
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [48, 64, 96]"})
	below := r.askRange(1, 64, answer.Loop{})
	r.wantCovered(below, singleInputs(1, 64))
	if !below.WarningList().Has(warning.BeyondSweep) {
		t.Errorf("the range 1..64 has only the reasons %v", below.Reasons)
	}
	inside := r.askRange(48, 64, answer.Loop{})
	r.wantCovered(inside, singleInputs(48, 64))
	if !inside.Trusted {
		t.Errorf("the range 48..64 has the reasons %v", inside.Reasons)
	}
}

// Fragmentation makes some lengths around 215 need more than 256 does.
func TestEachLengthBelowTheLargestFits(t *testing.T) {
	t.Parallel()
	r := &setRig{Rig: NewToyRig(t, sim.Driver)}
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [64, 128, 192, 256]"})
	const limit = 1500 * proto.MiB
	if longest := r.askAlone(facts.Size{SeqLen: 256, Batch: 1}); longest.Quota > limit {
		t.Fatalf("length 256 needs %s, so no shorter one can be overlooked", longest.Quota)
	}
	largest, err := r.keptAdviser().FindLargest(r.questionFor(facts.Size{Batch: 1}), limit)
	r.Must(err)
	r.wantLargest(largest, singleInputs(64, largest.Value))
}

func TestEachBatchBelowTheLargestFits(t *testing.T) {
	t.Parallel()
	const length = 64
	r := &setRig{Rig: NewJumpRig(t, Jump{FallsByTokens, 3 * length})}
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [64], batch: [1, 2, 3, 4, 8, 16]"})
	limit := r.askAlone(facts.Size{SeqLen: length, Batch: 16}).Quota
	if beforeFall := r.askAlone(facts.Size{SeqLen: length, Batch: 3}); beforeFall.Quota <= limit {
		t.Fatalf("batch 3 needs %s and batch 16 %s, so no smaller one can be overlooked", beforeFall.Quota, limit)
	}
	largest, err := r.keptAdviser().FindLargest(r.questionFor(facts.Size{SeqLen: length}), limit)
	r.Must(err)
	r.wantLargest(largest, proto.Domain{SeqLen: facts.Only(length), Batch: proto.Range{1, largest.Value}})
}
