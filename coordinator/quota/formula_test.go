package quota_test

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	answers "github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// withFormula gives the world's group a constant cap formula for lengths 128 to 384 at batches 1 and 2.
func withFormula(a quota.Adviser, limit proto.Bytes, m proto.LimitModel) quota.Adviser {
	r := a.View.Records.Get(registry.Key{Origin: proto.OriginSimulated, Cell: quotatest.Cell(384, 1, 0).ID()})
	set := *a.View.Coefficients[registry.GroupOf(r)]
	c := proto.Coefficients{Group: r.Group(), Target: proto.TargetCap, Terms: []proto.Term{{Name: "fixed", Value: float64(limit)}},
		Domain: proto.Domain{SeqLen: proto.Range{128, 384}, Batch: proto.Range{1, 2}}}
	c.Model, _ = json.Marshal(m)
	set.Models = append(slices.Clone(set.Models), c)
	a.View.Coefficients = maps.Clone(a.View.Coefficients)
	a.View.Coefficients[set.Key] = &set
	return a
}

// withRecord adds a record to the world, or replaces the one of the same cell.
func withRecord(a quota.Adviser, c proto.Cell, r registry.Record) quota.Adviser {
	r.Key, r.Cell = registry.Key{Origin: proto.OriginSimulated, Cell: c.ID()}, c
	a.View.Records = a.View.Records.With(&r)
	return a
}

func mustRecommend(t *testing.T, a quota.Adviser, q answer.Question) answer.Recommendation {
	t.Helper()
	r, err := a.Recommend(q)
	if err != nil || r.Boundary+sizing.Margins(r.Margins).Total() != r.Quota {
		t.Fatalf("%v: %+v", err, r)
	}
	return r
}

func hasNote(r answer.Recommendation, text string) bool {
	return slices.ContainsFunc(r.Messages(), func(note string) bool { return strings.Contains(note, text) })
}

// A formula is made from the quotas, so no quota depends on one.
func TestAQuotaOnlyWarnsOfAFormulaBelowItsBoundary(t *testing.T) {
	a := adviser(quotatest.New(t, traces))
	a.Library.Answers = &answers.Answers{}
	plain := mustRecommend(t, a, question(300, 1))
	for _, limit := range []proto.Bytes{plain.Quota + proto.GiB, plain.Boundary, plain.Boundary - proto.MiB} {
		r := mustRecommend(t, withFormula(a, limit, proto.LimitModel{Checked: &proto.Checked{Replays: 7}, MissShare: 277}), question(300, 1))
		if r.Quota != plain.Quota || hasNote(r, "may be too low") != (limit < plain.Boundary) {
			t.Errorf("with a formula of %s: %s, want %s; %q", limit, r.Quota, plain.Quota, r.Messages())
		}
	}
	// The fleet has no memory model of its own for batches.
	if r := mustRecommend(t, a, question(130, 2)); r.Basis != answer.BasisProgram || r.Quota > plain.Quota {
		t.Errorf("a batch: %s from %s", r.Quota, r.Basis)
	}
}

func TestAModelThatMissesATestedCellIsNotUsed(t *testing.T) {
	a := adviser(quotatest.New(t, traces))
	higher := mustRecommend(t, a, question(300, 1)).Boundary * 11 / 10
	a = withRecord(a, quotatest.Cell(300, 1, 0), registry.Record{Settled: &registry.Settlement{State: proto.CellBisected, Boundary: proto.Boundary{Boundary: higher}}})
	if r := mustRecommend(t, a, question(302, 1)); r.Basis == answer.BasisProgram || !hasNote(r, "was not used") {
		t.Errorf("%s from %s; %q", r.Quota, r.Basis, r.Messages())
	}
	_, err := a.Answer(answer.Job{Question: question(1, 1), Lengths: answer.Lengths{200, 302}})
	wantRefusal(t, err, answer.NotCovered, "does not predict")
}

func TestAFailedRunRaisesTheAnswer(t *testing.T) {
	a := adviser(quotatest.New(t, traces))
	a.Library.Answers = &answers.Answers{}
	before := mustRecommend(t, a, question(300, 1))
	failed := withRecord(a, quotatest.Cell(300, 1, 0), registry.Record{Settled: &registry.Settlement{State: proto.CellFailed},
		Runs: []registry.Run{{Kind: proto.TaskProbe, Quota: before.Quota, Outcome: proto.OutcomeOOMQuota}}})
	for name, b := range map[string]quota.Adviser{"a model": failed, "a formula": withFormula(failed, before.Quota, proto.LimitModel{Checked: &proto.Checked{}})} {
		for _, q := range []answer.Question{question(300, 1), question(300, 1, bare), question(300, 1, device),
			question(300, 1, func(q *answer.Question) { q.Driver = quotatest.Driver + "," })} {
			if r := mustRecommend(t, b, q); r.AllocatorCap <= before.Quota || !hasNote(r, "ran out of memory") {
				t.Errorf("%s, %s quota: the cap is %s after a failure under %s", name, q.Kind, r.AllocatorCap, before.Quota)
			}
		}
	}
	if r := mustRecommend(t, failed, question(300, 1, expandable)); hasNote(r, "ran out of memory") {
		t.Errorf("the failure raised the answer for other settings: %q", r.Messages())
	}
}
