package toyfleet

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/coordinator/internal/status/standing"
	"github.com/oomfleet/oomfleet/coordinator/internal/status/sweepstate"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// isAwaited reports whether --wait would go on waiting for a sweep.
func (r *Rig) isAwaited(id proto.MatrixID) bool {
	view := r.Replica.View()
	report, _ := view.Report(id)
	report.Missing = new(sweepstate.Tracker).Lacking(view, id, new(plan.Groups).Missing(view))
	return report.State == registry.SweepRunning || report.IsFitting()
}

// await lets the fleet work until --wait would return for a sweep.
func (r *Rig) await(id proto.MatrixID) {
	r.T.Helper()
	for steps := 0; r.isAwaited(id); steps++ {
		if steps > mostStepsToRest {
			r.T.Fatalf("sweep %s does not finish", id)
		}
		r.Step()
	}
}

// standingWithFits returns the standing of a sweep's matrix as the API does, which knows of the fits that are due.
func (r *Rig) standingWithFits(id proto.MatrixID) health.Standing {
	view := r.Replica.View()
	fleet := standing.Fleet{View: view, Agents: r.known(), Index: &recommend.Index{}, Missing: new(plan.Groups).Missing}
	found, _ := new(standing.Tracker).Plan(fleet).Standing(view.Sweeps[id])
	return found
}

func TestSubmittingAndCancellingKeepTheTrust(t *testing.T) {
	for name, first := range map[string]Matrix{
		"recorded check runs":    {Axes: "seq_len: [32, 48]"},
		"check runs under a cap": {Axes: "seq_len: [32, 48]", Search: "strategy: bisect"},
		"no room for check runs": {Axes: `seq_len: "32..48 step 1", batch: [1, 2]`, Search: "certify: sample 20%"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := NewToyRig(t, sim.Driver)
			first.Name = "red"
			r.SweepToy(first)
			sizes := LengthsBetween(33, 47, 1)
			r.WantTrusted("at first", sizes)

			for _, name := range []string{"blue", "green"} {
				id := r.SubmitToy(Matrix{Name: name, Axes: `seq_len: "32..48 step 1"`, Search: "certify: all"})
				r.WantTrusted("after "+name+" was submitted", sizes)
				r.Step()
				_, err := r.Leader.Cancel(t.Context(), id)
				r.Must(err)
				r.WantTrusted("after "+name+" was cancelled", sizes)
			}
			r.Settle()
			r.WantTrusted("at rest", sizes)
		})
	}
}

func TestCancellingEverySweepOfAReopenedCellKeepsTheTrust(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	red := r.SweepToy(Matrix{Name: "red", Axes: "seq_len: [40, 80], batch: [1, 2]", Search: "certify: none"})
	sizes := LengthsBetween(41, 79, 2)

	for _, name := range []string{"blue", "green"} {
		id := r.SubmitToy(Matrix{Name: name, Axes: "seq_len: [40, 44, 80], batch: [1, 2]", Search: "certify: edges"})
		r.WantTrusted("after "+name+" was submitted", sizes)
		for _, sweep := range []proto.MatrixID{red, id} {
			_, err := r.Leader.Cancel(t.Context(), sweep)
			r.Must(err)
		}
		r.WantTrusted("after "+name+" was cancelled", sizes)
		r.Settle()
		r.WantTrusted("at rest", sizes)
	}
}

func TestASmallSweepWaitsForNoLargeOne(t *testing.T) {
	for name, axes := range map[string]string{
		"with the sizes of earlier check runs": `seq_len: "32..48 step 1", batch: [1, 2, 3, 4]`,
		"whose cells are all recorded":         `seq_len: "33..47 step 1"`,
		"with every size of the small one":     `seq_len: "32..96 step 1"`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := NewToyRig(t, sim.Driver)
			red := r.SweepToy(Matrix{Name: "red", Axes: "seq_len: [32, 48]", Search: "certify: none"})
			blue := r.SubmitToy(Matrix{Name: "blue", Axes: axes})
			more := r.SubmitToy(Matrix{Name: "more", Axes: "seq_len: [72, 96]", Search: "certify: none"})

			r.await(more)
			r.WantTrusted("when --wait returns", LengthsBetween(75, 95, 10))
			r.WantTrusted("in the first sweep's range", LengthsBetween(35, 45, 10))
			if report, _ := r.Replica.View().Report(blue); report.State != registry.SweepRunning {
				t.Fatalf("the large sweep is %s already", report.State)
			}

			r.AfterCommand = func(command registry.Command, _ registry.View) {
				if command.SetCoefficients != nil && r.isAwaited(blue) {
					t.Fatal("a cell of the large sweep has caused a fit")
				}
			}
			for range 4 {
				r.Step()
				if r.isAwaited(red) || r.isAwaited(more) && !strings.HasPrefix(name, "with every") {
					t.Fatal("a finished sweep waits again")
				}
			}
		})
	}
}

func TestASizeThatIsBeingTestedSaysToWait(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	id := r.SubmitToy(Matrix{Name: "red", Axes: "seq_len: [32, 80]", Search: "certify: none"})
	for len(r.Replica.View().Sweeps[id].Checks) == 0 {
		r.Step()
	}

	a, err := r.ToyAnswers().Quota(sim.Driver, facts.Size{SeqLen: 78, Batch: 1})
	r.Must(err)
	if said := fmt.Sprint(a.Messages()); a.Trusted || !strings.Contains(said, wording.BeingTested().Message) {
		t.Errorf("the quota says %s", said)
	}
}

func TestAStandingNamesTheSweepThatMeasuresItsJobAgain(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	blue := Matrix{Name: "blue", Axes: `seq_len: "32..48 step 2"`, Search: "checks: 0"}
	r.SweepToy(blue)
	blue.Remeasure = true
	r.SubmitToy(blue)
	red := r.SubmitToy(Matrix{Name: "red", Axes: "seq_len: [72, 96]", Search: "certify: none"})
	for report, _ := r.Replica.View().Report(red); report.State == registry.SweepRunning; {
		r.Step()
		report, _ = r.Replica.View().Report(red)
	}

	if s := r.standingWithFits(red); !r.isAwaited(red) || !strings.Contains(s.Advice, "blue") {
		t.Errorf("--wait goes on: %t, and the standing is %+v", r.isAwaited(red), s)
	}
	r.await(red)
	r.WantTrusted("when --wait returns", LengthsBetween(75, 95, 10))
}

func TestAnUntestedMatrixIsNotToldToWaitForAnother(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	red := r.SweepToy(Matrix{Name: "red", Axes: "seq_len: [32, 80]", Search: Uncertified})
	alone := r.standingWithFits(red)

	r.SubmitToy(Matrix{Name: "blue", Axes: "seq_len: [90, 96]"})
	if s := r.standingWithFits(red); s.Command == "" || s.Advice != alone.Advice {
		t.Errorf("the standing was %+v, and is now %+v", alone, s)
	}
}

func TestAMatrixWhoseCellsFillTheCardIsNotTrusted(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	red := r.SweepToy(Matrix{Name: "red", Axes: "seq_len: [32, 48]"})
	oversized := r.SweepToy(Matrix{Name: "oversized", Axes: OversizedAxes})

	if s := r.standingWithFits(oversized); s.Trusted || !strings.Contains(fmt.Sprint(s.Causes), "fits") {
		t.Errorf("the standing is %+v", s)
	}
	if s := r.standingWithFits(red); !s.Trusted {
		t.Errorf("the first matrix has the standing %+v", s)
	}
}

func TestASizeThatASweepCoversSaysToWaitForIt(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "red", Axes: "seq_len: [32, 48]"})
	blue := r.SubmitToy(Matrix{Name: "blue", Axes: `seq_len: "52..96 step 4"`})
	wait := wording.WaitForSweep("blue")

	for step := range 4 {
		for _, advice := range r.listAdviceAt(90) {
			if !strings.Contains(advice, wait) {
				t.Errorf("after %d steps, the advice is %s", step, advice)
			}
		}
		if advice := fmt.Sprint(r.listAdviceAt(120)); strings.Contains(advice, "wait") {
			t.Errorf("beyond that sweep, the advice is %s", advice)
		}
		r.Step()
	}

	_, err := r.Leader.Cancel(t.Context(), blue)
	r.Must(err)
	if advice := fmt.Sprint(r.listAdviceAt(90)); strings.Contains(advice, wait) {
		t.Errorf("once the sweep is cancelled, the advice is %s", advice)
	}
}

func TestASweptSizeWithoutAFormulaSaysToWaitForTheFit(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "red", Axes: "seq_len: [32, 48]"})
	blue := r.SubmitToy(Matrix{Name: "blue", Axes: "seq_len: [72, 96]"})

	for r.isAwaited(blue) {
		if advice := fmt.Sprint(r.listAdviceAt(90)); strings.Contains(advice, "submit a matrix") {
			t.Fatalf("the advice is %s", advice)
		}
		r.Step()
	}
}

func TestASizeThatCannotFitIsNotToBeSwept(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "red", Axes: "seq_len: [32, 48, 64, 80]"})

	for _, length := range []int{20_000, 4_000_000} {
		if advice := r.listAdviceAt(length)[0]; !strings.Contains(advice, "choose a shorter input") {
			t.Errorf("at length %d, the advice is %s", length, advice)
		}
	}
}
