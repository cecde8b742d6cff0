package quota_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
)

// The leader's loop and each pull of a formula ask without a library, and often the same questions.
func TestAnIndexKeepsTheReplaysOfABuiltInModel(t *testing.T) {
	adviser, _ := carried(t)
	adviser.Library = quota.Library{}
	adviser.Carried = true
	unswept := question(333, 1, anyOrigin)
	first, err := adviser.Recommend(unswept)
	if err != nil || first.Basis != answer.BasisProgram {
		t.Fatalf("the first answer is from a %q: %v", first.Basis, err)
	}

	adviser.Stop = func() bool { return true } // no replay gets anywhere
	again, err := adviser.Recommend(unswept)
	if err != nil || again.Basis != first.Basis || again.Quota != first.Quota {
		t.Errorf("the second answer is %s from a %q, want %s: %v", again.Quota, again.Basis, first.Quota, err)
	}
}
