package answer

import (
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

// DescribeTestRuns says what the test runs behind a boundary have shown. It says "tested" only if they were made
// on the card and under the drivers that the answer is for, and the GPUs have not changed since.
func (r Recommendation) DescribeTestRuns() string {
	runs := "real runs"
	if r.Origin == proto.OriginSimulated {
		runs = "simulated runs"
	}
	torch, _, _ := strings.Cut(r.Torch, "+")
	namesCard := r.IsBuiltIn() || r.IsBorrowed()
	switch {
	case namesCard && torch != "":
		runs += " on " + r.GPU + ", torch " + torch
	case namesCard:
		runs += " on " + r.GPU
	case torch != "":
		runs += " on torch " + torch
	}
	isCarriedOver := slices.ContainsFunc(r.Drivers, func(d DriverQuota) bool { return d.CarriedFrom != "" })
	switch {
	case r.IsBorrowed():
		return "estimated from " + runs
	case isCarriedOver || r.HasReason(warning.BeyondSweep):
		return "estimated from " + runs + ", made under driver " + r.Driver
	case r.HasReason(warning.OutOfDate):
		return "estimated from " + runs + ", made before the GPUs changed"
	}
	return "tested by " + runs
}
