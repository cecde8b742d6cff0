package facts_test

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/test/viewtest"
)

// These rules are in docs/reference/answers.md, under "Which sizes runs vouch for".

func TestHowFarCheckRunsVouchForLength400AtBatch8(t *testing.T) {
	corners := cells{measured(100, 1000), measured(500, 9000).AtBatch(16)}
	passed := func(length, batch int) viewtest.Cell { return checked(length, 3000).AtBatch(batch) }
	missed := passed(300, 4)
	missed.Tested = 2000
	for _, row := range []struct {
		name   string
		checks cells
		want   bool
	}{
		{"three quarters of the length and half of the batch size", cells{passed(300, 4)}, true},
		{"one token less", cells{passed(299, 4)}, false},
		{"one input less", cells{passed(300, 3)}, false},
		{"one run for each", cells{passed(300, 1), passed(150, 4)}, true},
		{"a run that has missed", cells{missed}, false},
		{"a swept cell is no check run", cells{measured(300, 3000).AtBatch(4)}, false},
	} {
		vouched := open(slices.Concat(corners, row.checks)).Vouched()
		if got := vouched.Covers(sizeOf(400, 8).Domain()); got != row.want {
			t.Errorf("%s: %t", row.name, got)
		}
	}
}

func TestAVouchedSizeLiesBetweenTwoThatHaveRun(t *testing.T) {
	// The check run reaches length 400 and batch 4, so it sets no limit here.
	vouched := open(cells{
		measured(200, 2000),
		measured(400, 4000),
		measured(100, 4000).AtBatch(4),
		checked(300, 6000).AtBatch(2),
		predicted(400, 16000).AtBatch(4),
	}).Vouched()
	for _, row := range []struct {
		name string
		size facts.Size
		want bool
	}{
		{"between two lengths", sizeOf(350, 1), true},
		{"between two that differ in length and batch size", sizeOf(250, 2), true},
		{"one that has run, with none around it", sizeOf(100, 4), true},
		{"none is as short and as small", sizeOf(150, 2), false},
		{"only a prediction is as long and as large", sizeOf(350, 2), false},
		{"the predicted size itself", sizeOf(400, 4), false},
	} {
		if got := vouched.Covers(row.size.Domain()); got != row.want {
			t.Errorf("%s: %t", row.name, got)
		}
	}
}

func TestTestedCellsStandInForCheckRunsInADenseSweep(t *testing.T) {
	tested := cells{measured(1, 1000), measured(5, 1400)}
	recorded := cells{
		predicted(1, 1000).With(run{Tensors: 900}),
		predicted(5, 1400).With(run{Tensors: 1300}),
	}
	between := cells{predicted(2, 1100), predicted(3, 1200), predicted(4, 1300)}
	for _, row := range []struct {
		name  string
		cells cells
		want  bool
	}{
		{"every size is swept", slices.Concat(tested, between), true},
		{"one is left for a check run", slices.Concat(tested, between[:2]), false},
		{"none was tested", slices.Concat(recorded, between), false},
	} {
		if got := open(row.cells).Vouched().Covers(sizeOf(3, 1).Domain()); got != row.want {
			t.Errorf("%s: %t", row.name, got)
		}
	}
}
