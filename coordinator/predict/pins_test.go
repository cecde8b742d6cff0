package predict

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// fleetWithPin returns a fleet that has swept some lengths, and one piece of its formula.
func fleetWithPin(t *testing.T, j job) (*simFleet, proto.Coefficients) {
	f := fleetOf(t, j)
	return f, f.sweep("first", checks(0), 64, 96, 128, 192)[0]
}

// readDuringChecks sweeps more lengths, and stops when their first check runs have been planned. It returns what a pin
// gets then, for its driver and for all drivers.
func (f *simFleet) readDuringChecks(pinned proto.Coefficients, more ...int) []revision.Answer {
	t := f.t
	t.Helper()
	var cells []proto.Cell
	for _, length := range more {
		for _, batch := range []int{2, 4} {
			cells = append(cells, proto.Cell{
				Workload: pinned.Group.Workload, GPU: sim.GPU, Driver: sim.Driver, SeqLen: length, Batch: batch,
				QuotaKind: proto.QuotaAllocator, Step: proto.DefaultStep,
			})
		}
	}
	add := registry.AddSweep{ID: "second", Origin: proto.OriginSimulated, Cells: cells, Search: checks(24)}
	f.apply(registry.Command{AddSweep: &add})
	for len(plan.Next(f.replica.View()).Fit) == 0 {
		f.round()
	}
	fit := plan.Next(f.replica.View()).Fit[0]
	if err := f.predict.Fit(t.Context(), fit); err != nil {
		t.Fatal(err)
	}
	book := revision.Open(f.replica.View(), nil)
	own := revision.Query{Groups: []registry.GroupKey{fit.Key}, Revision: pinned.Revision}
	all := own
	all.Drivers = []string{sim.Driver}
	all.All = true
	return []revision.Answer{book.Read(own), book.Read(all)}
}

// lacks returns the most that a pinned cap is said to lack, and the most by which it lies below the newest one.
func lacks(a revision.Answer) (said, belowNewest proto.Bytes) {
	for _, c := range a.Set.Target(proto.TargetCap) {
		said = max(said, a.Lack(c))
		belowNewest = max(belowNewest, formulaset.Lack(c, a.Newest))
	}
	return said, belowNewest
}

func TestAWiderSweepDoesNotMakeAGoodPinTooLow(t *testing.T) {
	f, pin := fleetWithPin(t, steady)
	for _, a := range f.readDuringChecks(pin, 32, 230) {
		if said, _ := lacks(a); said > 0 {
			t.Errorf("during its check runs, the pin is said to lack %s", said)
		}
	}
	f.finish()
	book := revision.Open(f.replica.View(), nil)
	said, belowNewest := lacks(book.Read(revision.Query{Groups: book.View.GroupKeys(), Revision: pin.Revision}))
	if said > 0 || belowNewest == 0 {
		t.Errorf("the pin lies %s below the newest formula, and is said to lack %s", belowNewest, said)
	}
}

// spikeLength is the one length at which the job spike needs more.
const spikeLength = 150

func spike(seqLen, _ int) int {
	if seqLen == spikeLength {
		return 400
	}
	return 30
}

func TestAPinBelowAMeasuredCellIsTooLowDuringCheckRuns(t *testing.T) {
	f, pin := fleetWithPin(t, spike)
	for _, a := range f.readDuringChecks(pin, spikeLength, 3000) {
		pinned, _ := capAt(a.Set, spikeLength, 4)
		short := f.quota(spikeLength, 4) - pinned
		if said, _ := lacks(a); short < 100*proto.MiB || said < short {
			t.Errorf("the pin lies %s below the quota of a measured cell, and is said to lack %s", short, said)
		}
	}
}

func TestAPinThatWasTooLowStaysSoDuringCheckRuns(t *testing.T) {
	f, pin := fleetWithPin(t, spike)
	f.sweep("spike", checks(0), spikeLength)
	for _, a := range f.readDuringChecks(pin, 3000) {
		if said, _ := lacks(a); said == 0 {
			t.Error("the pin is no longer too low")
		}
	}
}
