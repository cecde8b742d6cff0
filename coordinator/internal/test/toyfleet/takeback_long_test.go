//go:build long

package toyfleet

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
)

func TestRecordingsOutliveTheirMatrixWhileAnotherUsesThem(t *testing.T) {
	memory := NewCardMemory()
	for _, c := range []struct {
		name, lender, user, conf, search string
		length                           int
	}{
		{"certified from them", takeBackPlain, takeBackSplit, takeBackConf, "checks: 0", 64},
		{"only predicted from them", takeBackPlain, takeBackSplit, takeBackConf, "checks: 0, certify: none", 64},
		{"predicted from their memory model", "seq_len: [64, 68, 72, 76]", "seq_len: [66, 70]", "", "checks: 0, certify: none", 66},
	} {
		t.Run(c.name, func(t *testing.T) {
			start := func() *Rig {
				r := NewRig(t, memory, sim.Driver)
				lender := r.takeBackSweep("lender", c.lender, false)
				r.takeBackSubmit("user", c.user, c.search, false)
				r.Settle()
				kept := r.takeBackKeeps(c.length, c.conf)
				if done := r.takeBackRemove(lender); done.Kept == 0 || done.Kept != r.takeBackKept() {
					t.Fatalf("the removal says that %d recordings stay, and %d do", done.Kept, r.takeBackKept())
				}
				kept("after the removal")
				return r
			}
			r := start()
			if c.conf != "" && r.takeBackAsk(64, "").formula > 0 {
				t.Error("the removed matrix still has a formula")
			}
			again := r.takeBackSubmit("user", c.user, c.search, true)
			r.Settle()
			if got := r.takeBackAsk(c.length, c.conf); got.reserve == 0 || got.formula == 0 || r.takeBackKept() > 0 {
				t.Errorf("after --remeasure, the answer is %+v and %d recordings are kept", got, r.takeBackKept())
			}
			kept := r.takeBackKeeps(c.length, c.conf)
			r.takeBackRemove(again)
			kept("without the sweep that measured it again")

			r = start()
			kept = r.takeBackKeeps(c.length, c.conf)
			r.takeBackHeal()
			kept("after trace heal")
			for id := range r.Replica.View().Sweeps {
				r.takeBackRemove(id)
			}
			if view := r.Replica.View(); view.Records.Len()+len(view.Programs)+len(view.Coefficients) > 0 {
				t.Errorf("without sweeps, %d records, %d memory models and %d formulas are left", view.Records.Len(), len(view.Programs), len(view.Coefficients))
			}
		})
	}
}
