package toyfleet

import (
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/formulalookup"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func (r *Rig) askToy(driver string, length int) answer.Recommendation {
	r.T.Helper()
	a := r.FullAdviser()
	a.Now = r.Now
	subject := answer.Subject{Workload: Workload, Driver: driver}
	found, err := a.Recommend(answer.Question{Subject: subject, SeqLen: length, Batch: 1, Kind: proto.QuotaAllocator})
	r.Must(err)
	return found
}

func (r *Rig) pullToyCaps() formulaset.Set {
	r.T.Helper()
	a := r.FullAdviser()
	a.Now = r.Now
	request := formulalookup.Request{Workload: Workload, Driver: answer.AllDrivers, Targets: []string{"cap"}}
	found, err := formulalookup.Find(a, request, nil)
	r.Must(err)
	return found.Coefficients
}

// newHalfUpgradedRig has one team's sizes under both drivers, and another's only under the old one.
func newHalfUpgradedRig(t *testing.T) *Rig {
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "long", Axes: "seq_len: [60, 80, 100]"})
	r.Add(NextDriver)
	r.SweepToy(Matrix{Name: "short", Axes: "seq_len: [20, 40, 60]"})
	return r
}

func TestASizeThatOnlyAnotherDriverHasSweptNamesTheDriverAndTheCure(t *testing.T) {
	t.Parallel()
	r := newHalfUpgradedRig(t)
	for _, driver := range []string{answer.AllDrivers, NextDriver} {
		doubts := r.askToy(driver, 90).WarningList().Doubts()
		if !doubts.Has(warning.BeyondSweep) {
			t.Errorf("driver %s has lost its code: %+v", driver, doubts)
		}
		for _, message := range doubts.Messages() {
			if !strings.Contains(message, NextDriver) || !strings.HasSuffix(message, statustext.RemeasureCommand) {
				t.Errorf("driver %s: %s", driver, message)
			}
		}
	}
	for _, message := range r.pullToyCaps().Warnings().Doubts().Messages() {
		if !strings.Contains(message, NextDriver) || !strings.HasSuffix(message, statustext.RemeasureCommand) {
			t.Errorf("the formula: %s", message)
		}
	}
	notes := strings.Join(r.askToy(answer.AllDrivers, 110).Messages(), "\n")
	if strings.Contains(notes, "--remeasure") {
		t.Errorf("no driver has swept this size, so measuring again would not help:\n%s", notes)
	}

	r.StartRemeasure(coordinator.SubmitRequest{Origin: proto.OriginSimulated})
	r.Settle()
	if found := r.askToy(answer.AllDrivers, 90); !found.Trusted {
		t.Errorf("after the cure: %q", found.Messages())
	}
}

func TestEachRowOfAMergedFormulaCountsItsOwnTestRuns(t *testing.T) {
	t.Parallel()
	r := newHalfUpgradedRig(t)
	for _, c := range r.pullToyCaps() {
		inRow := map[string]int{}
		for _, record := range r.Replica.View().Records.All() {
			if record.IsCheck() && c.Domain.Contains(record.Cell.SeqLen, record.Cell.Batch) {
				inRow[record.Cell.Driver]++
			}
		}
		if want := min(inRow[sim.Driver], inRow[NextDriver]); *c.Trusted && c.Checked.RunsInDomain != want {
			t.Errorf("%v claims %d test runs, and has %v", c.Domain, c.Checked.RunsInDomain, inRow)
		}
	}
}

// restoreWithout restores a backup an hour after it was taken, while one GPU's agent is gone.
func (r *Rig) restoreWithout(silent *GPU) {
	backup := r.Replica.View()
	silent.Offline = true
	r.Settle()
	r.Wait(time.Hour)
	r.Replica.Index = registry.RestoreIndex(r.Now)
	r.Must(r.Replica.Restore(backup))
	r.Wait(time.Minute)
	r.Elect()
	r.Settle()
}

func TestNoAnswerIsTrustedUntilEachGPUHasReportedSinceARestore(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, SameDriver(2)...)
	id := r.SweepToy(Matrix{Name: "usual", Axes: "seq_len: [40, 60]"})
	size := facts.Size{SeqLen: 40, Batch: 1}
	wantTrust(r, size)

	r.restoreWithout(r.GPUs[1])
	ofQuota := r.askToy(answer.AllDrivers, size.SeqLen).WarningList()
	ofFormula := r.pullToyCaps().Warnings()
	if !ofQuota.Doubts().Has(warning.Restored) || !ofFormula.Doubts().Has(warning.Restored) {
		t.Errorf("the quota has %+v, and the formula %+v", ofQuota, ofFormula)
	}
	wantStanding(r, id, "a backup was restored")

	r.GPUs[1].Offline = false
	r.Settle()
	wantTrust(r, size)
	if !r.pullToyCaps().Warnings().Trusted() {
		t.Errorf("the formula has %+v", r.pullToyCaps().Warnings())
	}
	wantStanding(r, id, "are trusted")
}
