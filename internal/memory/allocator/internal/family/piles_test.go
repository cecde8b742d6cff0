package family

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// These tests compare with the plain way: a list with one entry for each block, from which frees delete.

func randomCarried(rng *rand.Rand) (c carriedBlocks) {
	for range 1 + rng.IntN(6) {
		c = append(c, slices.Repeat(carriedBlocks{1 + rng.Int32N(3)}, 1+rng.IntN(8))...)
	}
	return c
}

func randomFrees(rng *rand.Rand, c carriedBlocks) (frees []carriedFree) {
	reach := rng.Int32N(int32(c.sum()) + 1)
	for i := range rng.Int32N(reach + 1) {
		frees = append(frees, carriedFree{At: int(i), Rank: rng.Int32N(reach - i)})
	}
	return frees
}

// listBlocks returns, for each block from the newest on, the index of its count and its number within that count.
func listBlocks(c carriedBlocks) (blocks [][2]int) {
	for i, count := range slices.Backward(c) {
		for k := range int(count) {
			blocks = append(blocks, [2]int{i, k})
		}
	}
	return blocks
}

func TestHandoversAndStatesFollowTheFrees(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 83))
	piling := []int32{1, 2}
	isPile := func(a, b int32) bool { return a == b && slices.Contains(piling, a) }
	for range 500 {
		c := randomCarried(rng)
		var state carriedState
		state.describe(c, 0, piling)
		for range 4 {
			frees := randomFrees(rng, c)
			survivors := rng.Int32N(3)
			want := append(slices.Clone(c), survivors)
			blocks := listBlocks(c)
			oldest := len(c)
			for _, f := range frees {
				oldest = min(oldest, blocks[f.Rank][0])
				want[blocks[f.Rank][0]]--
				blocks = slices.Delete(blocks, int(f.Rank), int(f.Rank)+1)
			}
			want = slices.DeleteFunc(want, func(count int32) bool { return count == 0 })
			h := c.findHandover(frees, survivors)
			if !slices.Equal(h.Before, c[oldest:]) {
				t.Fatalf("%v after %v: the handover is %v", c, frees, h)
			}
			c = c.apply(h)
			if !slices.Equal(c, want) {
				t.Fatalf("after %v: %v, want %v", frees, c, want)
			}
			if got := state.describe(c, oldest, piling); got != fmt.Sprint(slices.CompactFunc(want, isPile)) {
				t.Fatalf("%v is described as %s", c, got)
			}
		}
	}
}

func TestAdaptedFreesNameTheImitatingBlocks(t *testing.T) {
	rng := rand.New(rand.NewPCG(2, 83))
	for range 500 {
		before := randomCarried(rng)
		frees := randomFrees(rng, before)
		var m roleMatch
		var alive [][2]int // the recorded block that each block imitates
		for range 1 + rng.IntN(40) {
			i := rng.IntN(len(before))
			m.imitated = append(m.imitated, len(before)-1-i)
			for k := range int(before[i]) {
				alive = append(alive, [2]int{i, k})
			}
		}
		var want []carriedFree
		recorded := listBlocks(before)
		for _, f := range frees {
			for at := slices.Index(alive, recorded[f.Rank]); at >= 0; at = slices.Index(alive, recorded[f.Rank]) {
				want = append(want, carriedFree{f.At, int32(at)})
				alive = slices.Delete(alive, at, at+1)
			}
			recorded = slices.Delete(recorded, int(f.Rank), int(f.Rank)+1)
		}
		if got := m.adaptFrees(frees, before); !slices.Equal(got, want) {
			t.Fatalf("%v of %v under %v: %v, want %v", frees, before, m.imitated, got, want)
		}
	}
}

// BenchmarkAdaptStep adapts a step that frees a list of kept tensors, oldest first, to a longer list.
func BenchmarkAdaptStep(b *testing.B) {
	r := &role{handover: handover{Before: carriedBlocks{1, 1, 1}}, WholeRow: true,
		Forms: []stepForm{{Frees: []carriedFree{{0, 2}, {0, 1}, {0, 0}}}}}
	e := &epochs{piling: []int32{1}}
	for _, kept := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint(kept), func(b *testing.B) {
			for b.Loop() {
				pile := slices.Repeat(carriedBlocks{1}, kept)
				m, _ := e.match(r, pile)
				if left := m.applyRole(r, pile); len(left) > 0 {
					b.Fatalf("%d tensors are left", len(left))
				}
			}
		})
	}
}

// BenchmarkRunWithKeptTensors plans and builds a whole run in which each step keeps a tensor, and the last frees all.
func BenchmarkRunWithKeptTensors(b *testing.B) {
	for _, kept := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint(kept), func(b *testing.B) {
			for b.Loop() {
				buildRunWithKeptTensors(b, kept)
			}
		})
	}
}

func buildRunWithKeptTensors(t testing.TB, kept int) {
	t.Helper()
	const keeps, joins = 1, 2
	seen := []roleSeen{{SeqLen: 1, Batch: 1}}
	allocate := []stepForm{{Piece: 0}}
	e := &epochs{piling: []int32{1}, pieces: []*piece{{steps: []step{{Kind: caching.OpAlloc}}, sizeOf: []int32{0}}}}
	e.roles = []role{
		{Loop: setup, Ends: noPass, Carried: "[]", handover: handover{After: carriedBlocks{1}}, Forms: allocate},
		{Ends: noPass, Carried: "[1]", handover: handover{After: carriedBlocks{1}}, Forms: allocate},
		{Carried: "[1]", handover: handover{Before: carriedBlocks{1, 1, 1}, After: carriedBlocks{1}}, WholeRow: true,
			Forms: []stepForm{{Frees: []carriedFree{{1, 2}, {1, 1}, {1, 0}}}}},
	}
	for i := range e.roles {
		e.roles[i].Seen = seen
	}
	e.passes = []dataPass{{Rules: []batching{{}}}}
	size := cell{1, 1, 0}
	p := &planner{epochs: e, run: size, guide: size, state: "[]"}
	if !p.takeRun([]passPlan{{steps: kept, full: size, last: size}}) {
		t.Fatal("the run has no plan")
	}
	order := make([]int, len(p.steps))
	for i, s := range p.steps {
		order[i] = s.role
	}
	run, err := e.buildSkeleton(order, []sizedStep{{}, {role: keeps}, {role: joins}}, []int{0, 0, 0})
	if err != nil || caching.CountOps(&run.Program) != 2*kept+1 {
		t.Fatalf("the run is not %d allocations and %d frees: %v", kept+1, kept, err)
	}
}
