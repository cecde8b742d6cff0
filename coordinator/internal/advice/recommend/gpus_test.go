package recommend_test

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// installed is an online GPU. The fixture's runs had driver 580.1, torch 2.11.0 and a context of 500.
type installed struct {
	driver, torch string
	context       int
}

func withGPUs(a quota.Adviser, gpus []installed) quota.Adviser {
	a.View.Inventory.GPUs = map[proto.AgentID]*registry.GPU{}
	var agents []proto.AgentInfo
	for i, gpu := range gpus {
		s := registry.Sighting{
			ID:       proto.AgentID(fmt.Sprint("gpu", i)),
			Origin:   proto.OriginMeasured,
			Stack:    proto.Stack{GPU: ownGPU, Driver: gpu.driver, Torch: gpu.torch},
			Card:     proto.Card{Total: 24500 * mib},
			Baseline: proto.Baseline{Context: bytesOf(gpu.context)},
			Online:   true,
		}
		a.View.Inventory.GPUs[s.ID] = &registry.GPU{Sighting: s}
		agents = append(agents, proto.AgentInfo{ID: s.ID, Origin: s.Origin, Stack: s.Stack})
	}
	a.Agents = func() []proto.AgentInfo { return agents }
	return a
}

func TestQuotasAndFormulasFollowTheGPUs(t *testing.T) {
	usual := installed{"580.1", "2.11.0", 500}
	updated := installed{"580.1", "2.11.0", 800}
	for name, c := range map[string]struct {
		gpus []installed
		// want has what the reserve and a formula's context rise by, and the reasons of the GPUs that are not covered.
		want string
	}{
		"unchanged":          {[]installed{usual}, "+0 +0 []"},
		"updated":            {[]installed{updated}, "+300 +300 [] out of date"},
		"one of two updated": {[]installed{usual, updated}, "+300 +300 []"},
		"one of three":       {[]installed{usual, usual, updated}, "+0 +0 [gpu_differs]"},
		"never measured":     {[]installed{usual, {"580.1", "2.11.0", 0}}, "+0 +0 [context_not_measured]"},
		"another torch":      {[]installed{usual, {"580.1", "2.12.0", 800}}, "+0 +0 [torch_not_measured]"},
		"another driver":     {[]installed{usual, {"590.1", "2.11.0", 800}}, "+300 +0 [driver_not_measured]"},
	} {
		record := cell(100, 1, recorded(700), passedAt(1000), certified(1000))
		record.Sweeps = []proto.MatrixID{"sweep"}
		a := withGPUs(fleetOf(record), c.gpus)
		subject := answer.Subject{Workload: "toy", Driver: answer.AllDrivers}
		r, err := a.Recommend(answer.Question{Subject: subject, SeqLen: 100, Batch: 1, Kind: proto.QuotaAllocator})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		const context = 700 + 16
		served := a.Formulas(&registry.CoefficientSet{Models: []proto.Coefficients{{
			Group:  record.Group(),
			Origin: proto.OriginMeasured,
			Target: proto.TargetReserve,
			Terms:  []proto.Term{{Name: "context", Value: float64(context * mib)}},
		}}})
		var reasons []proto.UncoveredReason
		for _, gpu := range r.NotCoveredGPUs {
			reasons = append(reasons, gpu.Reason)
		}
		got := fmt.Sprintf("%+d %+d %v", r.Reserve/mib-1010-context, served[0].Bytes(100, 1)/mib-context, reasons)
		if r.HasReason(warning.OutOfDate) {
			got += " out of date"
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
