package toyfleet

import (
	"fmt"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

func (j Jump) String() string { return fmt.Sprint(j.Kind, " ", j.At) }

// wantTight fails if a quota lies more than a tenth above the job's boundary.
func (r *Rig) wantTight(s Sizes) {
	r.T.Helper()
	answers := r.ToyAnswers()
	for _, batch := range s.Batches {
		for length := s.From; length <= s.To; length += s.Step {
			a, err := answers.Quota(answer.AllDrivers, facts.Size{SeqLen: length, Batch: batch})
			r.Must(err)
			need := r.FindBoundary(proto.Cell{SeqLen: length, Batch: batch})
			if a.AllocatorCap > need+need/10 {
				r.T.Fatalf("length %d at batch %d needs %s, and gets %s: %+v",
					length, batch, need.InMiB(), a.AllocatorCap.InMiB(), a.Margins)
			}
		}
	}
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
	for _, piece := range r.ToyAnswers().Caps(answer.AllDrivers) {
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

func TestTheLargestLengthEndsBeforeAFallThatDoesNotFit(t *testing.T) {
	t.Parallel()
	r := NewJumpRig(t, Jump{Falls, 64})
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [40, 56, 80]", Search: "certify: none"})
	q := answer.Question{
		Subject: answer.Subject{Workload: Workload, GPU: sim.GPU, Driver: sim.Driver},
		Batch:   1,
		Kind:    proto.QuotaAllocator,
		Origin:  proto.OriginSimulated,
	}
	limit := r.FindBoundary(proto.Cell{SeqLen: 52, Batch: 1})
	if after := r.FindBoundary(proto.Cell{SeqLen: 80, Batch: 1}); after > limit/2+limit/4 {
		t.Fatalf("length 80 needs %s, so it may not fit %s", after.InMiB(), limit.InMiB())
	}
	largest, err := r.FullAdviser().FindLargest(q, limit)
	r.Must(err)
	if largest.Value < 48 || largest.Value > 52 {
		t.Errorf("the largest length is %d, although 52 is the last before one that does not fit", largest.Value)
	}
}
