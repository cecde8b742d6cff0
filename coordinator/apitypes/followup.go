package apitypes

import "github.com/oomfleet/oomfleet/proto"

// FollowUp is what the fleet does after it has measured a reported size.
type FollowUp struct {
	// IsPending says that it has yet to find out whether the whole job has changed, and may then start sweeps.
	IsPending bool `json:"pending,omitempty" doc:"The fleet is still finding out whether the whole job has changed."`
	// Sweeps are those that it has started for the workload since, the oldest first.
	Sweeps []proto.MatrixID `json:"sweeps,omitempty" doc:"The sweeps that the fleet has started for the workload since."`
}
