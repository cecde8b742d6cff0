package facts_test

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/advicetest"
	"github.com/oomfleet/oomfleet/internal/test/viewtest"
	"github.com/oomfleet/oomfleet/proto"
)

// These rules are in docs/reference/answers.md, under "How long a run counts" and "Versions of torch".

func TestWhenLaterRecordingsRetireEarlierOnes(t *testing.T) {
	for _, row := range []struct {
		name    string
		tensors []int
		want    int
	}{
		{"one is not enough", []int{1200, 800}, 1200},
		{"two that agree within 16 MiB", []int{1200, 800, 816}, 816},
		{"two that differ by more", []int{1200, 800, 818}, 1200},
		{"lower by more than the earlier ones differed", []int{1200, 1500, 800, 800}, 800},
		{"lower by less than that", []int{1200, 1700, 800, 800}, 1700},
	} {
		ofOthers := viewtest.Cell{Length: 100, Cancelled: row.tensors}
		if got := open(cells{ofOthers}).NeedAt(sizeOf(100, 1)).AtLeast(); got != viewtest.MiB(row.want) {
			t.Errorf("%s: %s, want %d MiB", row.name, got, row.want)
		}
		ofItsOwn := viewtest.Cell{Length: 100}
		for _, tensors := range row.tensors {
			ofItsOwn = ofItsOwn.With(run{Tensors: tensors})
		}
		highest := viewtest.MiB(slices.Max(row.tensors))
		if got := open(cells{ofItsOwn}).NeedAt(sizeOf(100, 1)).AtLeast(); got != highest {
			t.Errorf("%s, before the result of one measurement: %s, want %s", row.name, got, highest)
		}
	}
}

func TestARunCountsHoweverItEnded(t *testing.T) {
	for _, row := range []struct {
		name string
		run  run
		want int
	}{
		{"it passed under a cap", run{Cap: 900, Tensors: 850}, 850},
		{"it failed with more tensors than its cap", run{Cap: 900, Tensors: 950, IsOutOfMemory: true}, 950},
		{"it failed with fewer, so one step more may do", run{Cap: 900, Tensors: 850, IsOutOfMemory: true}, 902},
	} {
		known := open(cells{{Length: 100, Runs: []run{row.run}}})
		if got := known.NeedAt(sizeOf(100, 1)).AtLeast(); got != viewtest.MiB(row.want) {
			t.Errorf("%s: %s, want %d MiB", row.name, got, row.want)
		}
	}
}

func TestWhichSizesGetTheExcessOfARun(t *testing.T) {
	// One recording of length 200 at batch 4 had 300 MiB more tensors than the 7,900 behind its result.
	known := open(cells{
		measured(200, 8000).AtBatch(4).With(run{Tensors: 8200}),
		measured(100, 4000).AtBatch(4),
		measured(400, 16000).AtBatch(4),
		measured(200, 4000).AtBatch(2),
		measured(200, 16000).AtBatch(8),
	})
	for _, row := range []struct {
		name string
		size facts.Size
		want int
	}{
		{"just after the last swept length", sizeOf(101, 4), 300},
		{"just before the next", sizeOf(399, 4), 300},
		{"a swept length", sizeOf(400, 4), 0},
		{"behind it", sizeOf(401, 4), 0},
		{"a smaller batch size", sizeOf(200, 3), 300},
		{"a swept batch size", sizeOf(200, 8), 0},
		{"behind that", sizeOf(200, 1), 0},
		{"another length and batch size", sizeOf(300, 6), 300},
	} {
		var got proto.Bytes
		for _, need := range known.HigherAround(row.size) {
			got = max(got, need.Excess.Bytes)
		}
		if got != viewtest.MiB(row.want) {
			t.Errorf("%s: %s, want %d MiB", row.name, got, row.want)
		}
	}
}

func TestWhatAJobHoldsOutsideTheAllocator(t *testing.T) {
	for _, row := range []struct {
		name         string
		first, later run
		want         int
	}{
		{"a later recording raises it", run{Outside: 700}, run{Outside: 760}, 760},
		{"but never lowers it", run{Outside: 700}, run{Outside: 640}, 700},
		{"the first agent has no baseline", run{Outside: 700, LacksBaseline: true}, run{Outside: 760}, 700},
		{"the second has none", run{Outside: 700}, run{Outside: 760, LacksBaseline: true}, 700},
	} {
		row.first.Tensors = 900
		row.later.Tensors = 900
		known := open(cells{{Length: 100, Boundary: 1000, Runs: []run{row.first, row.later}}})
		if got := known.Summary.Outside.Most; got != viewtest.MiB(row.want) {
			t.Errorf("%s: %s, want %d MiB", row.name, got, row.want)
		}
	}
}

func TestWhichTorchsResultCounts(t *testing.T) {
	older := measured(100, 1200)
	older.Torch = "2.11.0"
	newer := measured(100, 1000)
	newer.Torch = "2.12.0"
	for _, row := range []struct {
		name  string
		cells cells
		torch string
		want  int
	}{
		{"the one that is named", cells{older, newer}, "2.11.0", 1200},
		{"also in short, and if it needs less", cells{older, newer}, "2.12", 1000},
		{"without a name, that of the newest run", cells{older, newer}, "", 1000},
		{"which need not be the newest version", cells{newer, older}, "", 1200},
		{"all stand in for one that was not measured", cells{older, newer}, "2.13", 1200},
	} {
		got := openWith(&facts.Index{}, row.cells, row.torch).NeedAt(sizeOf(100, 1)).AtLeast()
		if got != viewtest.MiB(row.want) {
			t.Errorf("%s: %s, want %d MiB", row.name, got, row.want)
		}
	}
}

func TestAModelledCapSaysNothingOfAProcessQuotaUntilItIsTested(t *testing.T) {
	recording := run{Tensors: 900}
	modelled := viewtest.Cell{Length: 100, Boundary: 3000, Modelled: 3000, IsPredicted: true}
	for _, row := range []struct {
		name string
		cell viewtest.Cell
		want int
	}{
		{"without a run", modelled, 0},
		{"with a later recording", modelled.With(recording), 900},
		{"with a test run", modelled.With(run{Cap: 2998, Tensors: 2900, IsOutOfMemory: true}), 3000},
	} {
		fleet := advicetest.Swept(row.cell).Open()
		known := fleet.Open(fleet.TableOf(viewtest.Origin, viewtest.Group()), facts.Settings{Kind: proto.QuotaProcess})
		if got := known.NeedAt(sizeOf(100, 1)).AtLeast(); got != viewtest.MiB(row.want) {
			t.Errorf("%s: %s, want %d MiB", row.name, got, row.want)
		}
	}
}

func TestARecordingReplacesWhatAModelHasPredicted(t *testing.T) {
	modelled := viewtest.Cell{Length: 100, Torch: "2.12.0", Boundary: 3000, Modelled: 3000, IsPredicted: true}
	for _, row := range []struct {
		name, torch string
		want        int
	}{
		{"under the same torch", "2.12.0", 1000},
		{"under another", "2.11.0", 3000},
	} {
		recorded := measured(100, 1000)
		recorded.Torch = row.torch
		recorded.NamesNoTorch = true
		known := openWith(&facts.Index{}, cells{modelled, recorded}, "2.12.0")
		if got := known.NeedAt(sizeOf(100, 1)).AtLeast(); got != viewtest.MiB(row.want) {
			t.Errorf("%s: %s, want %d MiB", row.name, got, row.want)
		}
	}
}
