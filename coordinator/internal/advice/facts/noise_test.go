package facts_test

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/test/viewtest"
	"github.com/oomfleet/oomfleet/proto"
)

func TestNoiseTakesTwoSizesThatVary(t *testing.T) {
	// Each cell's first two runs had 900 MiB of tensors.
	with := func(length int, more run) viewtest.Cell { return measured(length, 1000).With(more) }
	for _, row := range []struct {
		name  string
		cells cells
		want  int
	}{
		{"steady runs", cells{measured(100, 1000), measured(200, 1000)}, 0},
		{"one high run", cells{with(100, run{Tensors: 1200}), measured(200, 1000)}, 0},
		{"blocks that are split differently", cells{with(100, run{Tensors: 910}), with(200, run{Tensors: 916})}, 0},
		{"twice the second largest spread", cells{with(100, run{Tensors: 1200}), with(200, run{Tensors: 930})}, 60},
		{"runs with less count too", cells{with(100, run{Tensors: 860}), with(200, run{Tensors: 880})}, 40},
		{
			"a failed run shows more, and never less",
			cells{
				with(100, run{Cap: 990, Tensors: 940, IsOutOfMemory: true}),
				with(200, run{Cap: 990, Tensors: 920, IsOutOfMemory: true}),
				with(300, run{Cap: 990, Tensors: 500, IsOutOfMemory: true}),
			},
			40,
		},
	} {
		if got := open(row.cells).Noise(); got != viewtest.MiB(row.want) {
			t.Errorf("%s: the noise is %s, want %d MiB", row.name, got, row.want)
		}
	}
}

func TestTheOnlyTestedSizeShowsNoiseByItself(t *testing.T) {
	varying := measured(100, 1000).With(run{Tensors: 930})
	for _, row := range []struct {
		name  string
		cells cells
		want  int
	}{
		{"a single size", cells{varying}, 60},
		{"a steady one", cells{measured(100, 1000)}, 0},
		{"another that was only recorded", cells{varying, predicted(200, 1000).With(run{Tensors: 900})}, 60},
		{"another that was tested", cells{varying, measured(200, 1000)}, 0},
	} {
		if got := open(row.cells).Noise(); got != viewtest.MiB(row.want) {
			t.Errorf("%s: the noise is %s, want %d MiB", row.name, got, row.want)
		}
	}
}

func TestWhichSpreadsAreNoise(t *testing.T) {
	// varying returns a cell whose runs differ by so many MiB.
	varying := func(length, spread int) viewtest.Cell {
		return measured(length, 1000).With(run{Tensors: 900 + spread})
	}
	deviating := func(length, spread int) viewtest.Cell {
		cell := varying(length, spread)
		cell.HasDeviated = true
		return cell
	}
	cancelled := func(length, spread int) viewtest.Cell {
		cell := measured(length, 1000)
		cell.Cancelled = []int{900, 900 + spread}
		return cell
	}
	for _, row := range []struct {
		name  string
		cells cells
		want  int
	}{
		{"not 16 MiB", cells{varying(100, 16), varying(200, 16)}, 0},
		{"17 MiB", cells{varying(100, 17), varying(200, 17)}, 34},
		{"2 MiB where a test run did otherwise than predicted", cells{deviating(100, 2), deviating(200, 2)}, 4},
		{"but not 1 MiB", cells{deviating(100, 1), deviating(200, 1)}, 0},
		{"2 MiB in a cancelled measurement", cells{cancelled(100, 2), cancelled(200, 2)}, 4},
		{"nor 1 MiB there", cells{cancelled(100, 1), cancelled(200, 1)}, 0},
		{"the second largest of three", cells{varying(100, 20), varying(200, 90), varying(300, 50)}, 100},
		{"two batch sizes are two sizes", cells{varying(100, 20), varying(100, 30).AtBatch(2)}, 40},
	} {
		if got := open(row.cells).Noise(); got != viewtest.MiB(row.want) {
			t.Errorf("%s: the noise is %s, want %d MiB", row.name, got, row.want)
		}
	}
}

func TestAJobThatSeemsToAdaptMayBeNoisy(t *testing.T) {
	for _, row := range []struct {
		name string
		// last follows a recording with 900 MiB of tensors, and a run with 860 MiB under a quota of 1000.
		last run
		want int
	}{
		{"less under each lower quota", run{Cap: 980, Tensors: 840, IsOutOfMemory: true}, 0},
		{"more under a higher quota", run{Cap: 1020, Tensors: 890}, 0},
		{"more under a lower quota", run{Cap: 980, Tensors: 890, IsOutOfMemory: true}, 60},
		{"more under the same quota", run{Cap: 1000, Tensors: 890}, 60},
	} {
		var read []*facts.Fact
		for _, length := range []int{100, 200} {
			runs := []run{{Tensors: 900}, {Cap: 1000, Tensors: 860}, row.last}
			view := viewtest.View(viewtest.Cell{Length: length, Boundary: 1000, Runs: runs})
			for _, record := range view.Records.All() {
				record.Cell.QuotaKind = proto.QuotaProcess
				record.Settled.State = proto.CellAdaptive
				read = append(read, facts.Read(record))
			}
		}
		if got := facts.FindNoise(slices.Values(read)); got != viewtest.MiB(row.want) {
			t.Errorf("%s: the noise is %s, want %d MiB", row.name, got, row.want)
		}
	}
}

func TestACellThatSeemsToAdaptConfirmsTheSpreadOfAnother(t *testing.T) {
	runs := []run{{Tensors: 900}, {Cap: 1000, Tensors: 700}}
	view := viewtest.View(
		viewtest.Cell{Length: 100, Boundary: 1000, Runs: runs},
		measured(200, 1000).With(run{Tensors: 940}),
	)
	var read []*facts.Fact
	for _, record := range view.Records.All() {
		if record.Cell.SeqLen == 100 {
			record.Cell.QuotaKind = proto.QuotaProcess
			record.Settled.State = proto.CellAdaptive
		}
		read = append(read, facts.Read(record))
	}
	if got := facts.FindNoise(slices.Values(read)); got != viewtest.MiB(80) {
		t.Errorf("the noise is %s, want 80 MiB", got)
	}
}
