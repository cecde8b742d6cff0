package quota_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestABoundaryIsVerifiedOnlyForTheTorchThatRanIt(t *testing.T) {
	a, cell := adviser(quotatest.New(t, traces)), quotatest.Cell(384, 1, 0)
	old := a.View.Records.Get(registry.Key{Origin: proto.OriginSimulated, Cell: cell.ID()}).Settled.Boundary.Boundary
	check := func(named string, verified bool, ranOn string, least proto.Bytes) {
		t.Helper()
		r, err := a.Recommend(question(384, 1, func(q *answer.Question) { q.Torch = named }))
		warned := r.WarningList().Has(warning.StandIn)
		isMarked := (r.Basis == answer.BasisBoundary) == verified && warned != verified
		if err != nil || !isMarked || r.Quota < least {
			t.Errorf("torch %q: %s of %v, notes %q, %v", named, r.Basis, r.Quota, r.Messages(), err)
		}
		if verified && (r.Torch != ranOn || r.Boundary != least) {
			t.Errorf("torch %q: %v verified on %s, want %v on %s", named, r.Boundary, r.Torch, least, ranOn)
		}
	}
	for _, named := range []string{"", "2.11", "2.11.0", "2.11.0+cu130"} {
		check(named, true, "2.11.0+cu130", old)
	}
	for _, named := range []string{"2.15", "2.1", "2.11.1"} {
		check(named, false, "", old)
	}

	grown := old + 400*proto.MiB
	cell.Torch, cell.CUDA = "2.15.0+cu130", "13.0"
	a.View.Records = a.View.Records.With(&registry.Record{Key: registry.Key{Origin: proto.OriginSimulated, Cell: cell.ID()}, Cell: cell,
		Runs:    []registry.Run{{Kind: proto.TaskProbe, Quota: grown, Outcome: proto.OutcomePass, Stack: proto.Stack{Torch: cell.Torch, CUDA: cell.CUDA}}},
		Settled: &registry.Settlement{State: proto.CellCertified, Boundary: proto.Boundary{Boundary: grown, BandsKnown: true}}})
	check("2.11", true, "2.11.0+cu130", old)
	check("2.15", true, "2.15.0+cu130", grown)
	check("", true, "2.15.0+cu130", grown)
	check("2.13", false, "", grown)
}
