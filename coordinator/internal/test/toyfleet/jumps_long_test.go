//go:build long

package toyfleet

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

func TestJumpsAreLocated(t *testing.T) {
	t.Parallel()
	const three = "seq_len: [100, 200, 400]"
	all := LengthsBetween(100, 400, 1)
	for _, c := range []jumpCase{
		{Jump{}, three, all, nil, 3},
		{Jump{PadsToPower, 1}, three, all, []string{"128-129 at 1-1", "256-257 at 1-1"}, 12},
		{Jump{PadsToPower, 1}, "seq_len: [20, 100, 500]", LengthsBetween(20, 500, 1), []string{"powers of two"}, 12},
		{Jump{PadsToMultiple, 64}, three, all, []string{"multiples of 64"}, 12},
		{Jump{PadsToMultiple, 16}, three, all, []string{"multiples of 16"}, 12},
		{Jump{PadsToMultiple, 50}, three, all, []string{"multiples of 50"}, 12},
		{Jump{HasBuckets, 64}, three, all, []string{"128-129 at 1-1", "192-193 at 1-1", "320-321 at 1-1"}, 20},
		{Jump{Rises, 255}, three, all, []string{"255-256 at 1-1"}, 10},
		{Jump{Rises, 333}, three, all, []string{"333-334 at 1-1"}, 20},
		{Jump{Falls, 300}, three, all, []string{"300-301 at 1-1"}, 14},
		{Jump{Falls, 137}, three, all, []string{"137-138 at 1-1"}, 20},
		{
			Jump{Falls, 128}, "seq_len: [50, 100, 200], batch: [1, 4]", Sizes{50, 200, 3, []int{1, 2, 3, 4}},
			[]string{"128-129 at 1-4"}, 16,
		},
		{
			Jump{PadsToMultiple, 32}, "seq_len: [50, 100, 200], batch: [1, 4]", Sizes{50, 200, 3, []int{1, 2, 3, 4}},
			[]string{"multiples of 32"}, 18,
		},
		{
			Jump{FallsByTokens, 256}, "seq_len: [50, 100, 200], batch: [1, 4]", Sizes{50, 200, 3, []int{1, 2, 3, 4}},
			[]string{"128-129 at 2-2", "85-86 at 3-3", "64-65 at 4-4"}, 24,
		},
		{
			Jump{RisesByTokens, 400}, "seq_len: [50, 100, 300], batch: [2, 4]", Sizes{50, 300, 3, []int{2, 3, 4}},
			[]string{"200-201 at 2-2", "133-134 at 3-3", "100-101 at 4-4"}, 24,
		},
	} {
		t.Run(fmt.Sprint(c.Jump, " ", c.axes), c.run)
	}
}

func TestASmallBudgetLeavesNoTrustedAnswerTooLow(t *testing.T) {
	t.Parallel()
	for _, jump := range []Jump{{Falls, 77}, {Rises, 77}, {FallsByTokens, 150}, {PadsToPower, 1}, {HasBuckets, 16}} {
		for _, checks := range []int{1, 3, 6} {
			t.Run(fmt.Sprint(jump, " with ", checks), func(t *testing.T) {
				r := NewJumpRig(t, jump)
				search := fmt.Sprint("certify: none, checks: ", checks)
				id := r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [25, 50, 100], batch: [1, 2]", Search: search})
				r.Survey("after the sweep", Sizes{25, 100, 1, []int{1, 2}})
				if checked := r.ListCheckedSizes(id); len(checked) > checks {
					t.Errorf("it has checked %v", checked)
				}
			})
		}
	}
}

func TestASideWithoutACheckRunIsNotTrusted(t *testing.T) {
	t.Parallel()
	r := NewJumpRig(t, Jump{Falls, 64})
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [40, 56, 70, 81, 100]", Search: "certify: none, checks: 1"})
	untrusted := r.Survey("after one check run", LengthsBetween(40, 100, 1))
	has := func(length int) bool { return slices.Contains(untrusted, facts.Size{SeqLen: length, Batch: 1}) }
	if !has(45) || !has(60) || has(90) {
		t.Errorf("these sizes are not trusted: %v", untrusted)
	}
}

func TestASideThatMayHideAStepIsNotTrusted(t *testing.T) {
	t.Parallel()
	r := NewJumpRig(t, Jump{Falls, 64})
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [40, 56, 70, 80, 100]", Search: "certify: none, checks: 1"})
	untrusted := r.Survey("after one check run", LengthsBetween(40, 100, 1))
	if !slices.Contains(untrusted, facts.Size{SeqLen: 90, Batch: 1}) {
		t.Error("length 90 is trusted, although its side has not run just after a multiple of 8")
	}
}

func TestANewDriverTriesTheKnownJumpsFirst(t *testing.T) {
	t.Parallel()
	r := NewJumpRig(t, Jump{Falls, 77})
	m := Matrix{Name: "a", Axes: "seq_len: [25, 50, 100]", Search: "certify: none"}
	first := r.ListCheckedSizes(r.SweepToy(m))
	r.GPUs[0].Driver = NextDriver
	r.RestLong()
	id := r.SweepToy(m)
	second := r.ListCheckedSizes(id)
	view := r.Replica.View()
	hasSearched := slices.ContainsFunc(view.Sweeps[id].Checks, func(cell proto.CellID) bool {
		return view.RecordOf(view.Sweeps[id], cell).Check.Why == "in search of a jump"
	})
	if !slices.Equal(r.DescribeJumps(id), []string{"77-78 at 1-1"}) || len(second) > 8 || hasSearched {
		t.Errorf("the first driver took %v, and the second %v to find %q", first, second, r.DescribeJumps(id))
	}
	r.WantTrusted("under the new driver", LengthsBetween(25, 100, 1))
}

func TestComingCloserToAFallIsNoGrowth(t *testing.T) {
	t.Parallel()
	r := NewJumpRig(t, Jump{Falls, 95})
	m := Matrix{Name: "a", Axes: "seq_len: [25, 50, 100]", Search: "certify: none, checks: 3"}
	r.SweepToy(m)
	r.GPUs[0].Driver = NextDriver
	r.RestLong()
	m.Search = "certify: none"
	r.SweepToy(m)
	m.Remeasure = true
	r.SweepToy(m)
	r.WantTrusted("after a new driver and a remeasure", LengthsBetween(25, 100, 1))
	if increases := r.Replica.View().Inventory.Increases; len(increases) > 0 {
		t.Errorf("the job has the increases %+v", increases)
	}
}

func TestPredictedCellsFollowThePaddingThatIsFoundLater(t *testing.T) {
	t.Parallel()
	r := NewJumpRig(t, Jump{PadsToMultiple, 16})
	axes := "seq_len: [32, 36, 40, 44, 48, 52, 56, 60, 64, 72, 80, 96], batch: [1, 2, 3]"
	r.SweepToy(Matrix{Name: "a", Axes: axes, Search: "certify: none"})
	r.WantTrusted("after the sweep", Sizes{32, 95, 1, []int{1, 2, 3}})
}

func TestNoTrustedQuotaIsTooLowWhileTheMemoryModelCannotBeRead(t *testing.T) {
	t.Parallel()
	for _, jump := range []Jump{{Falls, 77}, {Rises, 77}, {FallsByTokens, 150}, {PadsToPower, 1}, {HasBuckets, 16}} {
		t.Run(fmt.Sprint(jump), func(t *testing.T) {
			r := NewJumpRig(t, jump)
			r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [25, 50, 100], batch: [1, 4]", Search: "certify: none"})
			answers := r.ToyAnswers()
			away := errors.New("the trace store does not answer")
			answers.Library.Family = func(proto.Digest) (*allocator.Family, error) { return nil, away }
			answers.Library.Recording = func(proto.Digest) (*allocator.Program, error) { return nil, away }
			for batch := 1; batch <= 4; batch++ {
				for length := 25; length <= 100; length++ {
					size := facts.Size{SeqLen: length, Batch: batch}
					a, err := answers.Quota(answer.AllDrivers, size)
					r.Must(err)
					if a.Basis == answer.BasisNeighbour && jump.Kind == Falls {
						t.Fatalf("%v is estimated from the cells around it, which may lie beyond a fall", size)
					}
					if a.Trusted {
						r.wantPass("the quota", size, a.AllocatorCap)
					}
				}
			}
		})
	}
}

func TestACrashExcusesOnlyTheLengthsThatAJobRejects(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name      string
		crashes   func(length int) bool
		isTrusted bool
	}{
		{"only multiples of 2 are accepted", func(length int) bool { return length%2 != 0 }, true},
		{"other odd lengths pass", func(length int) bool { return length > 65 && length%8 == 1 }, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := NewJumpRig(t, Jump{Falls, 64})
			r.Toy.Spoil = func(task proto.Task, result *proto.Result) {
				if c.crashes(task.Cell.SeqLen) {
					Crash(task, result)
				}
			}
			id := r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [40, 56, 70, 80, 100]", Search: "certify: none"})
			untrusted := r.Survey("after the sweep", LengthsBetween(40, 100, 2))
			if slices.Contains(untrusted, facts.Size{SeqLen: 90, Batch: 1}) == c.isTrusted {
				t.Errorf("after runs at %v, these sizes are not trusted: %v", r.ListCheckedSizes(id), untrusted)
			}
		})
	}
}
