package toyfleet

import (
	"errors"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	settings "github.com/oomfleet/oomfleet/internal/job/comparison"
	"github.com/oomfleet/oomfleet/proto"
)

// newVariantRig returns a GPU whose small script has been swept with two values of recycles, and the larger reserve.
func newVariantRig(t *testing.T, memory *CardMemory, policy string) (*Rig, proto.Bytes) {
	r := NewRig(t, memory, SameDriver(1)...)
	r.Install(SmallScript)
	r.SubmitVariants(TwoRecycles, policy)
	r.Settle()
	r.takeRuns()
	return r, r.quotaWith("recycles", "1").Reserve
}

func (r *Rig) askWith(params map[string]string) (answer.Recommendation, error) {
	q := QuestionAbout(64)
	q.Params = params
	return r.FullAdviser().Recommend(q)
}

func (r *Rig) quotaWith(name, value string) answer.Recommendation {
	r.T.Helper()
	a, err := r.askWith(map[string]string{name: value})
	r.Must(err)
	return a
}

// wantVariants fails unless the answer for each value of recycles is what a word says: small, large or warns.
func (r *Rig) wantVariants(small proto.Bytes, want ...string) {
	r.T.Helper()
	for i, recycles := range []string{"0", "1"} {
		a := r.quotaWith("recycles", recycles)
		got := "small"
		if a.NotCovered() != nil {
			got = "warns"
		} else if a.Reserve > small+proto.GiB {
			got = "large"
		}
		if got != want[i] {
			r.T.Fatalf("recycles=%s: %s (%s, %q), want %s", recycles, got, a.Reserve, a.NotCovered(), want[i])
		}
	}
}

func (r *Rig) wantAmbiguous(text string) {
	r.T.Helper()
	_, err := r.askWith(nil)
	refusal, _ := errors.AsType[*answer.Refusal](err)
	if refusal == nil || refusal.Code != answer.Ambiguous || !strings.Contains(refusal.Why, text) {
		r.T.Fatalf("got %v, want a question for %s", err, text)
	}
}

func TestSweepsOfSeveralVariants(t *testing.T) {
	t.Parallel()
	memory := NewCardMemory()
	for name, test := range map[string]func(*testing.T, *CardMemory){
		"each has its own quota, and they are compared": testOwnQuotas,
		"one that has no results must still be named":   testSiblingWithoutResults,
		"a submission measures an edit anew in all":     testSubmissionOfVariants,
		"a policy follows an edit of only one":          testEditOfOneVariant,
		"one that is broken does not hold up another":   testBrokenVariant,
		"a policy sweeps all under a new driver":        testVariantsUnderNewDriver,
		"a policy may gain one, but not lose one":       testPolicyKeepsVariants,
	} {
		t.Run(name, func(t *testing.T) { test(t, memory) })
	}
}

func testOwnQuotas(t *testing.T, memory *CardMemory) {
	r := NewRig(t, memory, SameDriver(1)...)
	id := r.SubmitVariants("{stem: [float32, bfloat16]}", "").Matrix.ID
	r.Settle()
	half := r.quotaWith("stem", "bfloat16").Reserve
	full := r.quotaWith("stem", "float32").Reserve
	if full < half+4*proto.GiB {
		t.Errorf("the reserves are %s and %s", half, full)
	}
	r.wantAmbiguous("(stem=bfloat16; stem=float32)")
	view := r.Replica.View()
	compared := settings.OfSweep(view, view.Sweeps[id])[0].Settings
	if compared[0].Name != "stem=bfloat16" || !compared[0].NeedsLeast || compared[1].Boundary.Lowest < 4*proto.GiB {
		t.Errorf("the comparison is %+v", compared)
	}
}

func testSiblingWithoutResults(t *testing.T, memory *CardMemory) {
	r := NewRig(t, memory, SameDriver(1)...)
	r.Install(brokenScript + onlyWithRecycles("1"))
	r.SubmitVariants(TwoRecycles, "")
	r.RestLong()
	r.quotaWith("recycles", "0")
	r.wantAmbiguous("(recycles=0; recycles=1)")
}

func testSubmissionOfVariants(t *testing.T, memory *CardMemory) {
	r, small := newVariantRig(t, memory, "")
	r.Install(LargeScript)
	r.RestLong()
	r.wantVariants(small, "warns", "warns")
	r.wantFinding("esmfold with recycles=0 and 1 more has changed", "submit the matrix rig again")
	r.SubmitVariants(TwoRecycles, "")
	r.Settle()
	r.wantVariants(small, "large", "large")
	r.wantFinding()
	r.wantUnmixed()
	r.wantAmbiguous("recycles=1")
}

func testEditOfOneVariant(t *testing.T, memory *CardMemory) {
	r, small := newVariantRig(t, memory, WithPolicy)
	r.Install(LargeScript + onlyWithRecycles("1"))
	r.Step()
	r.wantFinding()
	r.RestLong()
	r.wantVariants(small, "small", "large")
	r.wantSweeps(2)
	r.wantFinding()
	all := r.rollouts()
	if len(all) != 1 || all[0].RolledBack {
		t.Fatalf("the rollouts are %+v", all)
	}
	report := r.compare(all[0].Before, all[0].After).Report
	raised := lists.Map(report.Limits, func(l diff.Limit) string { return l.Cell })
	if strings.Join(raised, ", ") != "L64 B1 recycles=1, L65 B1 recycles=1" || !strings.Contains(report.Change,
		"job.py") {
		t.Errorf("%s: the limits are those of %q", report.Change, raised)
	}
	r.Install(SmallScript)
	r.Step()
	r.wantVariants(small, "small", "small")
	if all := r.rollouts(); len(all) != 2 || !all[0].RolledBack || !all[1].IsReturn {
		t.Errorf("after the rollback, the rollouts are %+v", all)
	}
}

func (r *Rig) compare(before, after proto.MatrixID) diff.Document {
	r.T.Helper()
	side := func(id proto.MatrixID) diff.Side {
		report, _ := r.Replica.View().Report(id)
		return diff.Side{Name: string(id), Report: report}
	}
	d, err := diff.Sweeps(side(before), side(after), diff.Options{})
	r.Must(err)
	return d
}

func testBrokenVariant(t *testing.T, memory *CardMemory) {
	r, small := newVariantRig(t, memory, WithPolicy)
	r.Install(brokenScript + onlyWithRecycles("0") + ";" + LargeScript + onlyWithRecycles("1"))
	r.RestLong()
	r.wantVariants(small, "warns", "large")
	r.wantFinding("esmfold with recycles=0 has changed", "its runs fail")
	r.Install(LargeScript)
	r.RestLong()
	r.wantVariants(small, "large", "large")
	r.wantUnmixed()
}

func testVariantsUnderNewDriver(t *testing.T, memory *CardMemory) {
	r, _ := newVariantRig(t, memory, WithPolicy)
	r.Install(LargeScript + onlyWithRecycles("1"))
	r.RestLong()
	r.GPUs[0].Driver = "590.44-synthetic"
	r.RestLong()
	all := r.rollouts()
	last := all[len(all)-1]
	d := r.compare(last.Before, last.After)
	if last.To.Driver != r.GPUs[0].Driver || len(d.Cells) != 4 || d.Verdict == proto.VerdictChanged {
		t.Errorf("%+v compares %d cells: %s", last, len(d.Cells), d.Summary)
	}
}

func testPolicyKeepsVariants(t *testing.T, memory *CardMemory) {
	r, _ := newVariantRig(t, memory, WithPolicy)
	if reply := r.SubmitVariants("{recycles: 1}", WithPolicy); reply.Replaced != "" {
		t.Errorf("a matrix with fewer variants has replaced the policy: %v", reply.Notices)
	}
	if reply := r.SubmitVariants("{recycles: [0, 1, 2]}", WithPolicy); reply.Replaced == "" {
		t.Errorf("one with more has not: %v", reply.Notices)
	}
}
