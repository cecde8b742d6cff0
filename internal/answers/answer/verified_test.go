package answer

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

// warnOf returns a change that gives an answer a warning.
func warnOf(code warning.Code) func(*Recommendation) {
	return func(r *Recommendation) { *r = r.WithWarnings(warning.List{warning.New(code, "a reason")}) }
}

func TestVerifiedNeverDescribesAnEstimate(t *testing.T) {
	for want, change := range map[string]func(*Recommendation){
		"tested by real runs on torch 2.11.0":            func(*Recommendation) {},
		"tested by simulated runs on torch 2.11.0":       func(r *Recommendation) { r.Origin = proto.OriginSimulated },
		"tested by real runs on H200, torch 2.11.0":      warnOf(warning.BuiltIn),
		"estimated from real runs on H200, torch 2.11.0": warnOf(warning.OtherCard),
		"estimated from real runs on torch 2.11.0, made under driver 580": func(r *Recommendation) {
			r.Drivers = []DriverQuota{{Driver: "580"}, {Driver: "590", CarriedFrom: "580"}}
		},
		"estimated from real runs on torch 2.11.0, made before the GPUs changed": warnOf(warning.OutOfDate),
	} {
		var r Recommendation
		r.Subject = Subject{GPU: "H200", Driver: "580"}
		r.Torch = "2.11.0+cu130"
		change(&r)
		if got := r.DescribeTestRuns(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
