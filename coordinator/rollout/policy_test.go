package rollout

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestAPolicyThatIsBlockedUnderSeveralDriversIsNamedOnce(t *testing.T) {
	on := func(driver string) proto.Stack { return proto.Stack{GPU: "L4", Driver: driver, Torch: "2.11"} }
	tooLarge := func(policy proto.MatrixID, driver string) Blocked {
		return Blocked{Policy: policy, Stack: on(driver), Reason: "too large"}
	}
	got := DescribeBlocked([]Blocked{tooLarge("a", "580"), tooLarge("b", "580"), tooLarge("a", "590")})
	want := []string{"The rollout policy a has not swept the L4 (driver 580 and 590, torch 2.11): too large.",
		"The rollout policy b has not swept the L4 (driver 580, torch 2.11): too large."}
	if !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
}
