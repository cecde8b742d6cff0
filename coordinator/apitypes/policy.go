package apitypes

import (
	"cmp"
	"fmt"
	"time"

	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// Policy is a rollout policy that is in force.
type Policy struct {
	// Sweep is the submission that set the policy. Cancelling it ends the policy.
	Sweep    proto.MatrixRef `json:"sweep" doc:"The submission that set the policy."`
	Origin   proto.Origin    `json:"origin"`
	Workload string          `json:"workload"`
	// GPU is the matrix's target.gpu. It is empty if the policy covers every model, also those that come later.
	GPU string `json:"gpu,omitempty" doc:"The one GPU model that the policy covers; absent if it covers all."`
	proto.RolloutPolicy
	Submitted time.Time `json:"submitted"`
	By        string    `json:"by,omitempty" doc:"The name of the submitter's token."`
}

// Covers reports whether the policy applies to a GPU model, named as its driver names it.
func (p Policy) Covers(origin proto.Origin, gpu string) bool {
	return p.Origin == origin && (p.GPU == "" || cards.SameGPU(p.GPU, gpu))
}

// Blocked is a sweep that a rollout policy should start, but has not.
type Blocked struct {
	Policy proto.MatrixID `json:"policy"`
	Stack  proto.Stack    `json:"stack"`
	Reason string         `json:"reason"`
	// IsAboutToStart says that nothing is known to hold the sweep up. Only the coordinator knows it.
	IsAboutToStart bool `json:"-"`
}

// String says which policy is blocked on which stack, and why.
func (b Blocked) String() string {
	return fmt.Sprintf("The rollout policy %s has not swept the %s (driver %s, torch %s): %s.",
		b.Policy, b.Stack.GPU, b.Stack.Driver, cmp.Or(b.Stack.Torch, "unknown"), b.Reason)
}
