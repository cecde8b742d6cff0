package growth

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// event is a run, whose amounts are in MiB. One without a length stands for a new sweep.
type event struct {
	length, batch, tensors  int
	reserved, weights       int
	method                  int
	gpu, driver, torch      string
	variable, value         string
	isProbe, hasCaughtError bool
	// isRepeat says that it is one more run of a cell's last measurement.
	isRepeat bool
}

var nextSweep = event{}

func ran(length, tensors int) event { return event{length: length, tensors: tensors} }

func anchor(length, tensors int) event {
	return event{length: length, tensors: tensors, isRepeat: true}
}

// fleet stores runs as the leader would.
type fleet struct {
	view     registry.View
	sweep    proto.MatrixID
	detector Detector
}

func (f *fleet) addSweep() {
	f.view.AppliedIndex++
	f.sweep = proto.MatrixID(fmt.Sprint("sweep-", f.view.AppliedIndex))
	sweeps := map[proto.MatrixID]*registry.Sweep{f.sweep: {ID: f.sweep}}
	sweeps[f.sweep].Index = f.view.AppliedIndex
	maps.Copy(sweeps, f.view.Sweeps)
	f.view.Sweeps = sweeps
}

// issue returns the record of a run, in which it is awaited. A cell of an earlier sweep is measured again.
func (f *fleet) issue(e event) *registry.Record {
	cell := proto.Cell{
		Workload:  proto.Workload{Name: "toy"},
		GPU:       cmp.Or(e.gpu, "L4"),
		Driver:    cmp.Or(e.driver, "580"),
		Torch:     e.torch,
		SeqLen:    e.length,
		Batch:     cmp.Or(e.batch, 1),
		QuotaKind: proto.QuotaAllocator,
	}
	if e.variable != "" {
		cell.Env = map[string]string{e.variable: e.value}
	}
	key := registry.Key{Origin: proto.OriginMeasured, Cell: cell.ID()}
	r := *cmp.Or(f.view.Records.Get(key), &registry.Record{Key: key, Cell: cell})
	if !slices.Contains(r.Sweeps, f.sweep) && !e.isRepeat {
		if len(r.Runs) > 0 {
			replaced := r
			replaced.Settled = &registry.Settlement{}
			r.Earlier = append(slices.Clip(r.Earlier), &replaced)
		}
		r.Runs = nil
		r.Sweeps = append(slices.Clip(r.Sweeps), f.sweep)
	}
	r.Open = []registry.OpenTask{{Task: proto.Task{ID: "task"}}}
	f.view.AppliedIndex++
	r.Open[0].Task.Fence = proto.Fence(f.view.AppliedIndex)
	f.view.Records = f.view.Records.With(&r)
	return &r
}

func (e event) describe(r *registry.Record) proto.Result {
	inBytes := func(amount int) *proto.Bytes { return new(proto.Bytes(amount) * proto.MiB) }
	result := proto.Result{Task: "task", CellID: r.Key.Cell, Origin: r.Key.Origin, Kind: proto.TaskRecord}
	result.Fence = r.Open[0].Task.Fence
	result.Outcome = proto.OutcomePass
	result.Stack.Torch = e.torch
	meters := &result.Evidence.Meters
	meters.PeakAllocated = inBytes(e.tensors)
	meters.PeakReserved = inBytes(cmp.Or(e.reserved, e.tensors))
	meters.WeightsMethod = e.method
	if e.weights > 0 {
		meters.Weights = inBytes(e.weights)
	}
	if e.isProbe {
		result.Kind = proto.TaskProbe
	}
	if e.hasCaughtError {
		meters.NumOOMs = new(int64(1))
	}
	return result
}

// run stores a run, and returns the increases that it calls for. It does not store those.
func (f *fleet) run(t *testing.T, e event) registry.Increases {
	if e.isRepeat {
		f.issue(event{length: 1}) // the cell that waits for it
	}
	return f.finish(t, *f.issue(e), e)
}

// finish is the second half of run.
func (f *fleet) finish(t *testing.T, r registry.Record, e event) registry.Increases {
	result := e.describe(&r)
	found := f.detector.Check(f.view, result)
	if anew := new(Detector).Check(f.view, result); !reflect.DeepEqual(found, anew) {
		t.Errorf("a new leader finds %+v, and the old one %+v", anew, found)
	}
	f.view.AppliedIndex++
	r.Open = nil
	r.Runs = append(slices.Clip(r.Runs), registry.Run{
		Task:    result.Task,
		Kind:    result.Kind,
		Outcome: result.Outcome,
		Stack:   result.Stack,
		Meters:  result.Evidence.Meters,
		Index:   f.view.AppliedIndex,
	})
	f.view.Records = f.view.Records.With(&r)
	return found
}

// play returns the increases of the last run.
func (f *fleet) play(t *testing.T, events []event) (found registry.Increases) {
	f.addSweep()
	for _, e := range events {
		if e == nextSweep {
			f.addSweep()
		} else {
			found = f.run(t, e)
		}
	}
	return found
}

func TestWhichRunsShowGrowth(t *testing.T) {
	const settings = "PYTORCH_CUDA_ALLOC_CONF"
	after := func(e event) []event { return []event{ran(64, 1000), nextSweep, e} }
	weighed := event{length: 64, tensors: 1000, weights: 600}
	for _, row := range []struct {
		name   string
		events []event
		want   int
	}{
		{"a shorter input with more tensors", after(ran(32, 5000)), 4000},
		{"not a longer one", after(ran(65, 5000)), 0},
		{"not a larger batch", after(event{length: 32, batch: 2, tensors: 5000}), 0},
		{"not by 64 MiB", after(ran(32, 1064)), 0},
		{"not by 2 %", []event{ran(64, 10000), nextSweep, ran(32, 10200)}, 0},
		{"not within one sweep", []event{ran(64, 1000), ran(32, 5000)}, 0},

		{"the same cell by more than 16 MiB", after(ran(64, 1020)), 20},
		{"also in its reserved peak alone", after(event{length: 64, tensors: 1000, reserved: 1100}), 100},
		{"not a job that has shrunk", after(ran(64, 500)), 0},
		{"but one that grows back", append(after(ran(64, 500)), nextSweep, ran(64, 1000)), 500},

		{"under another driver", after(event{length: 64, tensors: 2000, driver: "590"}), 1000},
		{
			"under other allocator settings",
			after(event{length: 64, tensors: 2000, variable: settings, value: "expandable_segments:True"}), 1000,
		},
		{
			"unless those round the tensors up",
			after(event{length: 64, tensors: 1300, variable: settings, value: "roundup_power2_divisions:2"}), 0,
		},
		{"not with a variable of the job", after(event{length: 64, tensors: 2000, variable: "MODE", value: "x"}), 0},
		{"not under another torch", after(event{length: 64, tensors: 2000, torch: "2.12"}), 0},
		{"not on another card", after(event{length: 64, tensors: 2000, gpu: "H200"}), 0},

		{"larger weights anywhere", []event{weighed, {length: 32, tensors: 900, weights: 700, gpu: "H200"}}, 100},
		{"not at a larger size", []event{weighed, {length: 128, tensors: 2000, weights: 700}}, 0},
		{"not if counted otherwise", []event{weighed, {length: 32, tensors: 900, weights: 700, method: 1}}, 0},

		{"an anchor with more tensors", after(anchor(64, 1100)), 100},
		{"not a new size after an anchor without", append(after(anchor(64, 1000)), ran(32, 5000)), 0},
		{
			"unless that was smaller than the new size",
			[]event{ran(16, 500), ran(64, 1000), nextSweep, ran(16, 500), ran(32, 5000)}, 4000,
		},
		{"or in an earlier sweep", append(after(anchor(64, 1000)), nextSweep, ran(32, 5000)), 4000},
		{"an old size below the larger ones", []event{ran(32, 500), ran(64, 1000), nextSweep, anchor(32, 600)}, 100},
		{
			"a job that grows back after new cells have run",
			append(after(anchor(64, 500)), ran(32, 300), nextSweep, anchor(64, 1000)), 500,
		},
		{"not if only its anchor is left", append(after(anchor(64, 500)), nextSweep, anchor(64, 1000)), 0},

		{"not below a known step", []event{ran(32, 3000), ran(64, 1000), nextSweep, ran(40, 3000)}, 0},
		{
			"nor after a sweep without it",
			[]event{ran(32, 3000), ran(64, 1000), nextSweep, ran(64, 1000), nextSweep, ran(40, 3000)}, 0,
		},
		{"but above it", []event{ran(32, 3000), ran(64, 1000), nextSweep, ran(40, 4000)}, 1000},
		{
			"not within twice the noise",
			[]event{ran(64, 1000), ran(64, 1100), ran(64, 1000), nextSweep, ran(64, 1300)}, 0,
		},
		{
			"nor has one whose anchor fell",
			append(after(anchor(64, 500)), ran(32, 300), ran(32, 800), nextSweep, ran(32, 1000)), 200,
		},
		{"a job that only rose has none", []event{ran(64, 1000), ran(64, 1100), nextSweep, ran(64, 1300)}, 200},
		{
			"a run that made do with less is no measure",
			[]event{{length: 64, tensors: 500, isProbe: true, hasCaughtError: true}, nextSweep, ran(32, 900)}, 0,
		},
	} {
		var got int
		if found := new(fleet).play(t, row.events); len(found) > 0 {
			got = int(found[0].Bytes / proto.MiB)
		}
		if got != row.want {
			t.Errorf("%s: it has grown by %d MiB, want %d", row.name, got, row.want)
		}
	}
}

func TestANewSizeIsJudgedInTheSweepThatItWasIssuedFor(t *testing.T) {
	late := ran(32, 5000)
	for _, row := range []struct {
		name     string
		before   []event
		hasGrown bool
	}{
		{"after a larger size of its own sweep", []event{ran(16, 500), nextSweep, ran(64, 1000)}, false},
		{"after its anchor", []event{ran(64, 1000), nextSweep, anchor(64, 1000)}, false},
		{"without an anchor", []event{ran(64, 1000), nextSweep}, true},
	} {
		for _, isShared := range []bool{false, true} {
			var f fleet
			f.play(t, row.before)
			r := *f.issue(late)
			f.addSweep()
			if isShared {
				r.Sweeps = append(slices.Clip(r.Sweeps), f.sweep)
			}
			f.view.Records = f.view.Records.With(new(r))
			f.run(t, ran(8, 100))

			found := f.finish(t, r, late)
			if hasGrown := len(found) > 0; hasGrown != row.hasGrown {
				t.Errorf("%s (the next sweep has the cell too: %t): it gets %+v", row.name, isShared, found)
			}
			if missed := FindMissed(f.view); !isShared && !reflect.DeepEqual(missed, found) {
				t.Errorf("%s: an upgraded leader finds %+v, want %+v", row.name, missed, found)
			}
		}
	}
}

func TestGrowthReachesEveryModelAndDriver(t *testing.T) {
	var f fleet
	found := f.play(t, []event{
		ran(64, 1000),
		{length: 64, tensors: 1000, driver: "590"},
		{length: 64, tensors: 1000, gpu: "H200"},
		nextSweep,
		ran(32, 5000),
	})
	var pools []string
	for _, increase := range found {
		pools = append(pools, increase.GPU+" "+increase.Driver)
	}
	if want := []string{"H200 580", "L4 580", "L4 590"}; !slices.Equal(pools, want) {
		t.Fatalf("the increases are for %q, want %q", pools, want)
	}
	if want := (registry.GrownRun{Task: "task", SeqLen: 32, Batch: 1, Sweep: f.sweep}); found[0].Run != want {
		t.Errorf("they name %+v, want %+v", found[0].Run, want)
	}
	if missed := FindMissed(f.view); !reflect.DeepEqual(missed, found) {
		t.Errorf("an upgraded leader finds %+v, want %+v", missed, found)
	}

	f.view.Inventory.Increases = found
	if again := f.run(t, ran(48, 5100)); len(again) > 0 || len(FindMissed(f.view)) > 0 {
		t.Errorf("the same growth is found twice: %+v", again)
	}
}

func TestFloorAndCeilingAgreeWithAFullSearch(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	draw := func() facts.Size { return facts.Size{SeqLen: 1 + random.IntN(12), Batch: 1 + random.IntN(4)} }
	isWithin := func(a, b facts.Size) bool { return a.SeqLen <= b.SeqLen && a.Batch <= b.Batch }
	for range 200 {
		var (
			below floor
			above ceiling
			steps []step
		)
		for range 12 {
			next := step{draw(), proto.Bytes(1 + random.IntN(50))}
			below.add(next.Size, next.bytes)
			above.add(next.Size, next.bytes)
			steps = append(steps, next)
		}
		size := draw()
		var highest, lowest proto.Bytes
		for _, s := range steps {
			if isWithin(s.Size, size) {
				highest = max(highest, s.bytes)
			}
			if isWithin(size, s.Size) {
				lowest = facts.Lowest(lowest, s.bytes)
			}
		}
		if found, _ := above.at(size); found.bytes != lowest || below.at(size) != highest {
			t.Fatalf("at %v among %v: %v and %v, want %v and %v", size, steps, below.at(size), found, highest, lowest)
		}
	}
}

func TestAnOldSizeBeforeAFallShowsNoSecondIncrease(t *testing.T) {
	f := new(fleet)
	found := f.play(t, []event{ran(32, 3000), ran(64, 1000), nextSweep, ran(64, 1200)})
	if len(found) == 0 {
		t.Fatal("the job has grown, and got no increase")
	}
	f.view.Inventory.Increases = found
	f.addSweep()
	if again := f.run(t, ran(32, 3200)); len(again) > 0 && !again.HasSameEvents(found) {
		t.Errorf("a size before the fall got %+v", again)
	}
}
