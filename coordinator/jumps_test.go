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
type toyJump struct {
	kind jumpKind
	// at is the last length or number of tokens before the jump, or the multiple that the length is padded to.
	at int
}

type jumpKind string

const (
	rises          jumpKind = "rises after length"
	falls          jumpKind = "falls after length"
	risesByTokens  jumpKind = "rises after a length times batch size of"
	fallsByTokens  jumpKind = "falls after a length times batch size of"
	padsToMultiple jumpKind = "pads its length to a multiple of"
	padsToPower    jumpKind = "pads its length to a power of two, at least"
	hasBuckets     jumpKind = "pads its length to two, three, five or eight times"
)

func (j toyJump) String() string { return fmt.Sprint(j.kind, " ", j.at) }

func (j toyJump) bytesAt(length, batch int) proto.Bytes {
	const perToken = 24 * proto.MiB
	tokens := length * batch
	switch {
	case j.kind == rises && length > j.at, j.kind == risesByTokens && tokens > j.at:
		return proto.Bytes(tokens) * perToken / 2
	case j.kind == falls && length <= j.at, j.kind == fallsByTokens && tokens <= j.at:
		return proto.Bytes(tokens*length) * perToken / 64
	case j.kind == padsToMultiple:
		return proto.Bytes(batch*jumps.Padding{Multiple: j.at}.Apply(length)) * perToken
	case j.kind == padsToPower:
		return proto.Bytes(batch*max(j.at, jumps.Padding{PowerOfTwo: true}.Apply(length))) * perToken
	case j.kind == hasBuckets:
		buckets := []int{2 * j.at, 3 * j.at, 5 * j.at, 8 * j.at}
		i, _ := slices.BinarySearch(buckets, length)
		return proto.Bytes(batch*buckets[i]) * perToken
	}
	return 0
}

func newJumpRig(t *testing.T, jump toyJump) *rig {
	r := newToyRig(t, sim.Driver)
	r.toy.jump = jump
	return r
}

// findBoundary returns the toy job's true boundary under the default settings.
func (r *rig) findBoundary(cell proto.Cell) proto.Bytes {
	program, err := allocator.Compile(r.toy.allocations(cell, 0))
	r.must(err)
	var events []allocator.Event
	observe := func(event allocator.Event) { events = append(events, event) }
	program.Replay(allocator.Settings{}, allocator.ReplayOptions{Observe: observe})
	result, err := allocator.Sweep(events, allocator.SweepOptions{})
	r.must(err)
	return proto.Bytes(result.Boundary)
}

// wantTight fails if a quota lies more than a tenth above the job's boundary.
func (r *rig) wantTight(s sizes) {
	r.t.Helper()
	answers := r.toyAnswers()
	for _, batch := range s.batches {
		for length := s.from; length <= s.to; length += s.step {
			a, err := answers.quota(quota.AllDrivers, facts.Size{SeqLen: length, Batch: batch})
			r.must(err)
			need := r.findBoundary(proto.Cell{SeqLen: length, Batch: batch})
			if a.AllocatorCap > need+need/10 {
				r.t.Fatalf("length %d at batch %d needs %s, and gets %s: %+v",
					length, batch, need.InMiB(), a.AllocatorCap.InMiB(), a.Margins)
			}
		}
	}
}

// describeJumps returns those that a sweep reports, such as "128-129 at 1-4".
func (r *rig) describeJumps(id proto.MatrixID) []string {
	report, _ := r.replica.View().Report(id)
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

func (r *rig) listCheckedSizes(id proto.MatrixID) (checked []facts.Size) {
	view := r.replica.View()
	for _, cell := range view.Sweeps[id].Checks {
		c := view.RecordOf(view.Sweeps[id], cell).Cell
		checked = append(checked, facts.Size{SeqLen: c.SeqLen, Batch: c.Batch})
	}
	return checked
}

type jumpCase struct {
	toyJump
	axes     string
	all      sizes
	want     []string
	mostRuns int
}

func (c jumpCase) run(t *testing.T) {
	t.Parallel()
	r := newJumpRig(t, c.toyJump)
	id := r.sweepToy(toyMatrix{name: "a", axes: c.axes, search: "certify: none"})
	checked := r.listCheckedSizes(id)
	t.Log("checked:", checked)
	if found := r.describeJumps(id); !slices.Equal(found, c.want) || len(checked) > c.mostRuns {
		t.Errorf("%d runs have found %q, want %q from at most %d", len(checked), found, c.want, c.mostRuns)
	}
	r.wantTrusted("after the sweep", c.all)
	r.wantTight(c.all)
	for _, piece := range r.toyAnswers().caps(quota.AllDrivers) {
		report, _ := r.replica.View().Report(id)
		for _, j := range lists.Keep(report.Jumps, proto.Jump.IsLocated) {
			if piece.Domain.Contains(j.SeqLen[0], j.Batch[0]) && piece.Domain.Contains(j.SeqLen[1], j.Batch[0]) {
				t.Errorf("the formula for %v has both sides of %+v", piece.Domain, j)
			}
		}
	}
}

func TestAJumpIsLocated(t *testing.T) {
	jumpCase{toyJump{falls, 64}, "seq_len: [40, 56, 80]", lengthsBetween(40, 80, 1), []string{"64-65 at 1-1"}, 8}.run(t)
}

func TestJumpsWaitForTheLastOldCoordinator(t *testing.T) {
	t.Parallel()
	r := newJumpRig(t, toyJump{falls, 64})
	r.must(r.setMember("old", lastReleaseFormat))
	id := r.sweepToy(toyMatrix{name: "a", axes: "seq_len: [40, 56, 80]", search: "certify: none"})
	if found := r.describeJumps(id); len(found) > 0 {
		t.Errorf("the memory model has the jumps %q", found)
	}
	r.wantTrusted("during the upgrade", lengthsBetween(40, 80, 1))
}

func TestTheLargestLengthEndsBeforeAFallThatDoesNotFit(t *testing.T) {
	t.Parallel()
	r := newJumpRig(t, toyJump{falls, 64})
	r.sweepToy(toyMatrix{name: "a", axes: "seq_len: [40, 56, 80]", search: "certify: none"})
	q := oracleQuestion{model: modelOf(r.gpus[0]), driver: sim.Driver, kind: proto.QuotaAllocator}
	q.Batch = 1
	limit := r.findBoundary(proto.Cell{SeqLen: 52, Batch: 1})
	if after := r.findBoundary(proto.Cell{SeqLen: 80, Batch: 1}); after > limit/2+limit/4 {
		t.Fatalf("length 80 needs %s, so it may not fit %s", after.InMiB(), limit.InMiB())
	}
	largest, err := r.fullAdviser().MaxSeqLen(q.asQuota(), limit)
	r.must(err)
	if largest.Value < 48 || largest.Value > 52 {
		t.Errorf("the largest length is %d, although 52 is the last before one that does not fit", largest.Value)
	}
}
