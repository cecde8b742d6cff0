package facts_test

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/test/viewtest"
	"github.com/oomfleet/oomfleet/proto"
)

type (
	cells = []viewtest.Cell
	run   = viewtest.Run
)

var (
	measured  = viewtest.Measured
	checked   = viewtest.Checked
	predicted = viewtest.Predicted
)

func sizeOf(length, batch int) facts.Size { return facts.Size{SeqLen: length, Batch: batch} }

func open(all cells) *facts.Knowledge { return openWith(&facts.Index{}, all, "") }

// openWith is open for an index that may have seen other cells, and for a question that may name a torch.
func openWith(index *facts.Index, all cells, torch string) *facts.Knowledge {
	reader := facts.Reader{View: viewtest.View(all...), Index: index}
	table := reader.TableOf(viewtest.Origin, viewtest.Group())
	return reader.Open(table, facts.Settings{Kind: proto.QuotaAllocator, Torch: torch})
}

// listLengths returns those from 50 to 450, in steps of 50, that pass a test.
func listLengths(test func(facts.Size) bool) (lengths []int) {
	for length := 50; length <= 450; length += 50 {
		if test(facts.Size{SeqLen: length, Batch: 1}) {
			lengths = append(lengths, length)
		}
	}
	return lengths
}

func TestWhatASizeIsKnownToNeed(t *testing.T) {
	unfinished := viewtest.Cell{Length: 100}
	for _, row := range []struct {
		name string
		cell viewtest.Cell
		want int
	}{
		{"its result", measured(100, 1000), 1000},
		{"a recording with 300 MiB more adds those", measured(100, 1000).With(run{Tensors: 1200}), 1300},
		{"a recording with less changes nothing", measured(100, 1000).With(run{Tensors: 500}), 1000},
		{"without a result, the tensors of a run", unfinished.With(run{Tensors: 800}), 800},
		{"or one step above a cap that has failed", unfinished.With(run{Cap: 900, IsOutOfMemory: true}), 902},
		{"nothing without a run", unfinished, 0},
	} {
		got := open(cells{row.cell}).NeedAt(facts.Size{SeqLen: 100, Batch: 1}).AtLeast()
		if got != viewtest.MiB(row.want) {
			t.Errorf("%s: %s, want %d MiB", row.name, got, row.want)
		}
	}
}

func TestHowFarAnExcessReaches(t *testing.T) {
	for _, row := range []struct {
		name   string
		others cells
		want   []int
	}{
		{"up to the next swept sizes", cells{measured(100, 1000), measured(350, 3500)}, []int{150, 200, 250, 300}},
		{"everywhere if there are none", nil, []int{50, 100, 150, 200, 250, 300, 350, 400, 450}},
		{
			"past a check run, and a cell that has not run",
			cells{measured(150, 1500), viewtest.Checked(250, 2500), {Length: 300}, measured(350, 3500)},
			[]int{200, 250, 300},
		},
	} {
		reach := open(append(row.others, measured(200, 2000))).Reach(facts.Size{SeqLen: 200, Batch: 1})
		got := listLengths(func(s facts.Size) bool { return reach.Contains(s.SeqLen, s.Batch) })
		if !slices.Equal(got, row.want) {
			t.Errorf("%s: %v, want %v", row.name, got, row.want)
		}
	}
}

func TestWhichSizesRunsVouchFor(t *testing.T) {
	ends := cells{measured(100, 1000), measured(400, 4000)}
	missed := viewtest.Checked(350, 3500)
	missed.Tested = 3000
	for _, row := range []struct {
		name  string
		check cells
		want  []int
	}{
		{"without a check run, those that ran", nil, []int{100, 400}},
		{"a check run reaches a third further", cells{viewtest.Checked(160, 1600)}, []int{100, 150, 200, 400}},
		{"but never past the sweep", cells{viewtest.Checked(390, 3900)}, []int{100, 150, 200, 250, 300, 350, 400}},
		{"one that has missed vouches only for itself", cells{missed}, []int{100, 350, 400}},
	} {
		vouched := open(slices.Concat(ends, row.check)).Vouched()
		got := listLengths(func(s facts.Size) bool { return vouched.Covers(s.Domain()) })
		if !slices.Equal(got, row.want) {
			t.Errorf("%s: %v, want %v", row.name, got, row.want)
		}
	}
}

func TestWhichSizesAMisfitPutsInDoubt(t *testing.T) {
	for _, row := range []struct {
		name   string
		longer cells
		want   []int
	}{
		{"all above the last that fitted", nil, []int{150, 200, 250, 300, 350, 400, 450}},
		{"or up to a longer one that fits", cells{measured(300, 3000)}, []int{150, 200, 250}},
	} {
		holes := open(append(row.longer, measured(100, 1000), viewtest.Misfit(200))).Holes()
		got := listLengths(func(s facts.Size) bool {
			return slices.ContainsFunc(holes, func(h facts.Hole) bool { return h.Around().Contains(s.SeqLen, s.Batch) })
		})
		if !slices.Equal(got, row.want) {
			t.Errorf("%s: %v, want %v", row.name, got, row.want)
		}
	}
}
