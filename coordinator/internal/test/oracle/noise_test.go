package oracle

import (
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// The job holds 6 MiB of noise in every run that the fleet sees. Without them it would need one more page of 20 MiB.
func TestUnseenNoiseIsJudgedAsItWasRecorded(t *testing.T) {
	o := newOracle(rejecting{t}, 1)
	o.Toy.Weights = 400 * proto.MiB
	o.Toy.Noise = func() proto.Bytes { return 6 * proto.MiB }
	m := &oracleMatrix{name: "team", lengths: []int{42}, batches: []int{2}, env: expandable,
		kind: proto.QuotaAllocator, certify: "none"}
	o.submitFile(m, false, false)
	o.RestLong()

	g := o.GPUs[0]
	q := oracleQuestion{facts.Size{SeqLen: 42, Batch: 2}, modelOf(g), g.Driver, m.env, m.kind}
	a, err := o.openAdviser().Recommend(q.asQuota())
	if err != nil || !a.Trusted {
		t.Fatalf("the quota is not trusted: %v, %+v", err, a)
	}
	cell := proto.Cell{SeqLen: q.SeqLen, Batch: q.Batch, Env: q.env, Torch: g.Torch()}
	passes, err := o.Toy.Passes(cell, 0, allocator.Limit{Cap: int64(a.AllocatorCap), Device: int64(g.Total())})
	if err != nil || passes {
		t.Fatalf("without noise, the job should run out of memory under %s: %v", a.AllocatorCap.InMiB(), err)
	}

	if o.rejectsCap(q, a.AllocatorCap) {
		t.Errorf("the cap under which the recorded run passes is rejected: %s", o.rejected)
	}
	if tooLow := a.Boundary - proto.DefaultStep; !o.rejectsCap(q, tooLow) {
		t.Errorf("a cap of %s is accepted, although the recorded run fails under it", tooLow.InMiB())
	}
}

func (o *oracle) rejectsCap(q oracleQuestion, limit proto.Bytes) (isRejected bool) {
	defer func() {
		fault := recover()
		_, isRejected = fault.(rejection)
		if fault != nil && !isRejected {
			panic(fault)
		}
	}()
	o.checkAmounts(q, oracleAnswer{what: "the cap", limit: limit})
	return false
}
