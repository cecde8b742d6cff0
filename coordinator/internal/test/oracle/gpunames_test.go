package oracle

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

// checkNames sweeps a job on one GPU model, adds a GPU of another, and asks by some names.
func checkNames(t *testing.T, swept, unswept string, wantsAnswers map[string]bool) {
	t.Helper()
	o := newOracle(t, 1)
	o.AfterCommand = nil
	for _, g := range o.GPUs {
		g.Model = swept
	}
	o.SweepToy(toyfleet.Matrix{Name: "a", Axes: "seq_len: [32, 80]", Search: "checks: 0"})
	o.Add(sim.Driver).Model = unswept
	o.Settle()

	for name, wantsAnswer := range wantsAnswers {
		q := oracleQuestion{facts.Size{SeqLen: 32, Batch: 1}, name, answer.AllDrivers, nil, proto.QuotaAllocator}
		if _, err := o.openAdviser().Recommend(q.asQuota()); (err == nil) != wantsAnswer {
			t.Errorf("the quota for the %s has the error %v", name, err)
		}
		if formula := o.readFormula(q, 0); (len(formula) > 0) != wantsAnswer {
			t.Errorf("the formula for the %s has %d pieces", name, len(formula))
		}
	}
}

func TestTheNameOfOneOfTheFleetsGPUsMeansNoOtherModel(t *testing.T) {
	t.Parallel()
	const (
		swept   = "NVIDIA RTX 4000 SFF Ada Generation"
		unswept = "NVIDIA RTX 4000 Ada Generation"
	)
	checkNames(t, swept, unswept, map[string]bool{swept: true, "RTX 4000 SFF Ada": true, unswept: false})
}

func TestANameWithoutAFormFactorIsRefusedIfTheFleetHasTwo(t *testing.T) {
	t.Parallel()
	const sxm = "NVIDIA H100 80GB HBM3"
	checkNames(t, sxm, "NVIDIA H100 PCIe", map[string]bool{
		sxm: true, "H100 SXM": true, "NVIDIA-H100-80GB-HBM3": true, "H100": false, "H100 80GB": false,
	})
	checkNames(t, sxm, "NVIDIA H100 NVL", map[string]bool{"H100": true})
}
