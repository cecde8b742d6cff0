package coordinator

import (
	"fmt"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jumps"
	"github.com/oomfleet/oomfleet/proto"
)

// toyJump is a tensor of the toy job that makes its memory jump. The zero value is none.
type Jump struct {
	Kind jumpKind
	// at is the last length or number of tokens before the jump, or the multiple that the length is padded to.
	At int
}

type jumpKind string

const (
	Rises          jumpKind = "rises after length"
	Falls          jumpKind = "falls after length"
	RisesByTokens  jumpKind = "rises after a length times batch size of"
	FallsByTokens  jumpKind = "falls after a length times batch size of"
	PadsToMultiple jumpKind = "pads its length to a multiple of"
	PadsToPower    jumpKind = "pads its length to a power of two, at least"
	HasBuckets     jumpKind = "pads its length to two, three, five or eight times"
)

func (j Jump) String() string { return fmt.Sprint(j.Kind, " ", j.At) }

func (j Jump) bytesAt(length, batch int) proto.Bytes {
	const perToken = 24 * proto.MiB
	tokens := length * batch
	switch {
	case j.Kind == Rises && length > j.At, j.Kind == RisesByTokens && tokens > j.At:
		return proto.Bytes(tokens) * perToken / 2
	case j.Kind == Falls && length <= j.At, j.Kind == FallsByTokens && tokens <= j.At:
		return proto.Bytes(tokens*length) * perToken / 64
	case j.Kind == PadsToMultiple:
		return proto.Bytes(batch*jumps.Padding{Multiple: j.At}.Apply(length)) * perToken
	case j.Kind == PadsToPower:
		return proto.Bytes(batch*max(j.At, jumps.Padding{PowerOfTwo: true}.Apply(length))) * perToken
	case j.Kind == HasBuckets:
		buckets := []int{2 * j.At, 3 * j.At, 5 * j.At, 8 * j.At}
		i, _ := slices.BinarySearch(buckets, length)
		return proto.Bytes(batch*buckets[i]) * perToken
	}
	return 0
}

func NewJumpRig(t *testing.T, jump Jump) *Rig {
	r := NewToyRig(t, sim.Driver)
	r.Toy.Jump = jump
	return r
}

// findBoundary returns the toy job's true boundary under the default settings.
func (r *Rig) FindBoundary(cell proto.Cell) proto.Bytes {
	program, err := allocator.Compile(r.Toy.Allocations(cell, 0))
	r.Must(err)
	var events []allocator.Event
	observe := func(event allocator.Event) { events = append(events, event) }
	program.Replay(allocator.Settings{}, allocator.ReplayOptions{Observe: observe})
	result, err := allocator.Sweep(events, allocator.SweepOptions{})
	r.Must(err)
	return proto.Bytes(result.Boundary)
}

// wantTight fails if a quota lies more than a tenth above the job's boundary.
func (r *Rig) wantTight(s Sizes) {
	r.T.Helper()
	answers := r.ToyAnswers()
	for _, batch := range s.Batches {
		for length := s.From; length <= s.To; length += s.Step {
			a, err := answers.Quota(quota.AllDrivers, facts.Size{SeqLen: length, Batch: batch})
			r.Must(err)
			need := r.FindBoundary(proto.Cell{SeqLen: length, Batch: batch})
			if a.AllocatorCap > need+need/10 {
				r.T.Fatalf("length %d at batch %d needs %s, and gets %s: %+v",
					length, batch, need.InMiB(), a.AllocatorCap.InMiB(), a.Margins)
			}
		}
	}
}

// describeJumps returns those that a sweep reports, such as "128-129 at 1-4".
func (r *Rig) DescribeJumps(id proto.MatrixID) []string {
	report, _ := r.Replica.View().Report(id)
	return lists.Map(report.Jumps, func(j proto.Jump) string {
		switch {
		case j.PowerOfTwo:
			return "powers of two"
		case j.Multiple > 0:
			return fmt.Sprint("multiples of ", j.Multiple)
		}
		return fmt.Sprintf("%d-%d at %d-%d", j.SeqLen[0], j.SeqLen[1], j.Batch[0], j.Batch[1])
	})
}

func (r *Rig) ListCheckedSizes(id proto.MatrixID) (checked []facts.Size) {
	view := r.Replica.View()
	for _, cell := range view.Sweeps[id].Checks {
		c := view.RecordOf(view.Sweeps[id], cell).Cell
		checked = append(checked, facts.Size{SeqLen: c.SeqLen, Batch: c.Batch})
	}
	return checked
}

type jumpCase struct {
	Jump
	axes     string
	all      Sizes
	want     []string
	mostRuns int
}

func (c jumpCase) run(t *testing.T) {
	t.Parallel()
	r := NewJumpRig(t, c.Jump)
	id := r.SweepToy(Matrix{Name: "a", Axes: c.axes, Search: "certify: none"})
	checked := r.ListCheckedSizes(id)
	t.Log("checked:", checked)
	if found := r.DescribeJumps(id); !slices.Equal(found, c.want) || len(checked) > c.mostRuns {
		t.Errorf("%d runs have found %q, want %q from at most %d", len(checked), found, c.want, c.mostRuns)
	}
	r.WantTrusted("after the sweep", c.all)
	r.wantTight(c.all)
	for _, piece := range r.ToyAnswers().Caps(quota.AllDrivers) {
		report, _ := r.Replica.View().Report(id)
		for _, j := range lists.Keep(report.Jumps, proto.Jump.IsLocated) {
			if piece.Domain.Contains(j.SeqLen[0], j.Batch[0]) && piece.Domain.Contains(j.SeqLen[1], j.Batch[0]) {
				t.Errorf("the formula for %v has both sides of %+v", piece.Domain, j)
			}
		}
	}
}

func TestAJumpIsLocated(t *testing.T) {
	jumpCase{Jump{Falls, 64}, "seq_len: [40, 56, 80]", LengthsBetween(40, 80, 1), []string{"64-65 at 1-1"}, 8}.run(t)
}

func TestJumpsWaitForTheLastOldCoordinator(t *testing.T) {
	t.Parallel()
	r := NewJumpRig(t, Jump{Falls, 64})
	r.Must(r.SetMember("old", LastReleaseFormat))
	id := r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [40, 56, 80]", Search: "certify: none"})
	if found := r.DescribeJumps(id); len(found) > 0 {
		t.Errorf("the memory model has the jumps %q", found)
	}
	r.WantTrusted("during the upgrade", LengthsBetween(40, 80, 1))
}

func TestTheLargestLengthEndsBeforeAFallThatDoesNotFit(t *testing.T) {
	t.Parallel()
	r := NewJumpRig(t, Jump{Falls, 64})
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [40, 56, 80]", Search: "certify: none"})
	q := oracleQuestion{model: modelOf(r.GPUs[0]), driver: sim.Driver, kind: proto.QuotaAllocator}
	q.Batch = 1
	limit := r.FindBoundary(proto.Cell{SeqLen: 52, Batch: 1})
	if after := r.FindBoundary(proto.Cell{SeqLen: 80, Batch: 1}); after > limit/2+limit/4 {
		t.Fatalf("length 80 needs %s, so it may not fit %s", after.InMiB(), limit.InMiB())
	}
	largest, err := r.FullAdviser().MaxSeqLen(q.asQuota(), limit)
	r.Must(err)
	if largest.Value < 48 || largest.Value > 52 {
		t.Errorf("the largest length is %d, although 52 is the last before one that does not fit", largest.Value)
	}
}
