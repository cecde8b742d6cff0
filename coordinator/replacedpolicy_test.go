package coordinator

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/rollout"
)

func TestAReplacedPolicyNamesTheTokenThatHadSubmittedIt(t *testing.T) {
	got := describeReplacement(rollout.Policy{By: "proteins"}, rollout.Policy{By: "antibodies"})
	if !strings.HasSuffix(got, "submitted by the token proteins") {
		t.Error(got)
	}
}
