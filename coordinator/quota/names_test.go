package quota_test

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestNamesThatSelectAFormulaGetAQuota(t *testing.T) {
	a := adviser(quotatest.New(t, traces))
	want := mustRecommend(t, a, question(384, 1))
	for _, name := range []string{"H200", "h200", "H200 SXM", "H200 141GB", "NVIDIA_H200"} {
		r := mustRecommend(t, a, question(384, 1, func(q *answer.Question) { q.GPU = name }))
		if !cards.SameGPU(name, quotatest.GPU) || r.Needs != want.Needs || r.IsBorrowed() {
			t.Errorf("%s: %+v, want %+v", name, r.Needs, want.Needs)
		}
	}
	all := mustRecommend(t, a, question(384, 1, func(q *answer.Question) { q.Driver = answer.AllDrivers }))
	if r := mustRecommend(t, a,
		question(384, 1, func(q *answer.Question) { q.Driver = "580" })); r.Needs != all.Needs || len(r.Drivers) != 2 {
		t.Errorf("driver 580: %+v for %v, want %+v", r.Needs, r.Drivers, all.Needs)
	}
	_, err := a.Recommend(question(384, 1, func(q *answer.Question) { q.Driver = "58" }))
	wantRefusal(t, err, answer.UnknownDriver, "58")
}

func TestTwoGPUModelsNeedAName(t *testing.T) {
	other := quotatest.Cell(384, 1, 0)
	other.GPU = "NVIDIA GeForce RTX 5090"
	a := withRecord(adviser(quotatest.New(t, traces)), other, registry.Record{Settled: &registry.Settlement{State: proto.CellCertified, Boundary: proto.Boundary{Boundary: proto.GiB}}})
	q := question(384, 1, func(q *answer.Question) { q.Driver = answer.AllDrivers })
	if _, err := a.Recommend(q); err == nil || !strings.HasSuffix(err.Error(), "name one with gpu") || !strings.Contains(err.Error(), other.GPU) {
		t.Errorf("the refusal is %v", err)
	}
	q.GPU = "RTX 5090"
	if mustRecommend(t, a, q).Boundary != proto.GiB {
		t.Error("the answer is not that of the named GPU")
	}
}

// The web UI asks the fleet with card_memory, and the command line falls back to the built-in data.
func TestBothSourcesAgreeOnAnotherCard(t *testing.T) {
	card, _ := cards.Lookup("RTX 5090")
	fleet, errFleet := adviser(quotatest.New(t, traces)).FindLargest(question(0, 1, func(q *answer.Question) {
		q.CardMemory = card.Usable
		q.CardName = card.Name
	}), 0)
	own, err := builtIn(t).FindLargest(question(0, 1, anyOrigin, func(q *answer.Question) { q.GPU = card.Name }), 0)
	if err != nil || errFleet != nil || fleet.Value != own.Value {
		t.Errorf("the fleet says %d (%v), the built-in data %d (%v)", fleet.Value, errFleet, own.Value, err)
	}
}

func TestEstimatedLoadingsCanBeAskedAbout(t *testing.T) {
	a := adviser(quotatest.New(t, traces))
	r, err := a.Answer(answer.Job{Question: question(700, 1, func(q *answer.Question) { q.Advise = true })})
	if err != nil || len(r.Advice.OtherLoadings) != 2 {
		t.Fatalf("%+v, %v", r.Advice, err)
	}
	for _, other := range r.Advice.OtherLoadings {
		if other.Reserve < r.Reserve || !strings.Contains(other.Flags, "--server none") {
			t.Errorf("%s (%s), where the default needs %s", other.Describe(), other.Flags, r.Reserve)
		}
	}
}

// Release 0.9.0 accepted such a sweep, whose cells no agent takes.
func TestASweepOfABranchHidesNoResults(t *testing.T) {
	a := adviser(quotatest.New(t, traces))
	branch := question(384, 1, func(q *answer.Question) { q.Driver = "580" })
	want := mustRecommend(t, a, branch)
	cell := quotatest.Cell(384, 1, 0)
	cell.Driver = "580"
	for _, settled := range []*registry.Settlement{nil, {State: proto.CellCancelled}} {
		got := mustRecommend(t, withRecord(a, cell, registry.Record{Settled: settled}), branch)
		if got.Needs != want.Needs || len(got.Drivers) != len(want.Drivers) {
			t.Errorf("settled as %v: %+v for %v, want %+v", settled, got.Needs, got.Drivers, want.Needs)
		}
	}
}
