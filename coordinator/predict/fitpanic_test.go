package predict

import (
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// panicsIn is a registry that panics when one function reads it.
type panicsIn struct {
	Registry
	function string
}

func (r panicsIn) View() registry.View {
	stack := string(debug.Stack())
	if strings.Contains(stack, r.function) && !strings.Contains(stack, "sweepsWith") {
		panic("index out of range [-1]")
	}
	return r.Registry.View()
}

func (f *simFleet) wantFitPanic(sweeps ...proto.MatrixID) {
	f.t.Helper()
	panics := f.predict.Panics.List()
	if len(panics) == 0 {
		f.t.Fatal("no panic is listed")
	}
	last := panics[len(panics)-1]
	if last.Work != recovery.Fit || !slices.Equal(last.Sweeps, sweeps) || !strings.Contains(last.Message, "[-1]") {
		f.t.Errorf("got %+v, want a fit for %v", last, sweeps)
	}
}

func TestAPanicOverThePeaksDoesNotHoldBackCapAndReserve(t *testing.T) {
	f := fleetOf(t, steady)
	f.predict.Registry = panicsIn{f.predict.Registry, "fitPeaks"}
	f.submit("first", checks(24), firstGrid)
	f.finish()
	if verdict := verdictAt(f.served(), 100, 3); verdict != proto.CheckPassed {
		t.Errorf("the cap's verdict is %q", verdict)
	}
	f.wantFitPanic("first")
}

func TestAFitThatPanickedIsTriedOnceForEachSweep(t *testing.T) {
	f := fleetOf(t, steady)
	f.submit("first", checks(0), firstGrid)
	for !f.settled() {
		f.round()
	}
	f.predict.Registry = panicsIn{f.predict.Registry, "fitLimits"}
	fits := 0
	term := f.predict.Begin(func(work func()) {
		fits++
		work()
	})
	work := func() {
		for range 3 {
			term.Start(t.Context(), new(plan.Planner).Plan(f.replica.View()))
			select {
			case ended := <-term.Done():
				ended()
			default:
			}
		}
	}
	work()
	f.wantFitPanic("first")
	f.submit("second", checks(0), firstGrid)
	work()
	f.wantFitPanic("first", "second")
	if fits != 2 {
		t.Errorf("%d fits were made, want one for each sweep", fits)
	}
}
