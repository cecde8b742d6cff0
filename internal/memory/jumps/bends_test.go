package jumps

import "testing"

// rowOf returns runs of batch 1 with peaks in MiB, at the lengths 40, 48, 56 and so on.
func rowOf(mebibytes ...int64) (runs []Run) {
	for i, peak := range mebibytes {
		runs = append(runs, Run{Size: Size{SeqLen: 40 + 8*i, Batch: 1}, Peak: peak << 20})
	}
	return runs
}

// sidesOf divides runs into sides that hold so many each.
func sidesOf(runs []Run, counts ...int) (m Map) {
	for _, count := range counts {
		m.Sides = append(m.Sides, sizesOf(runs[:count]))
		runs = runs[count:]
	}
	return m
}

func TestWhatARowOfPeaksLeavesUnexplained(t *testing.T) {
	for _, row := range []struct {
		name  string
		runs  []Run
		sides []int
		// These are expected.
		isBent, goesUpAndDown bool
		falls                 int
	}{
		{name: "nearly a line", runs: rowOf(1000, 1110, 1190, 1310, 1400)},
		{name: "a square", runs: rowOf(1000, 1100, 1300, 1600, 2000)},
		{name: "a step", runs: rowOf(1000, 1010, 1400, 1410, 1420), isBent: true},
		{name: "a step between two sides", runs: rowOf(1000, 1010, 1400, 1410, 1420), sides: []int{2, 3}},
		{name: "a step after the first run", runs: rowOf(1000, 1400, 1410, 1420), sides: []int{1, 3}},
		{name: "a fall", runs: rowOf(1000, 1300, 1700, 900, 950), isBent: true, falls: 1},
		{name: "a fall between two sides", runs: rowOf(1000, 1300, 1700, 900, 950), sides: []int{3, 2}},
		{
			name: "a fall that a search has not explained", runs: rowOf(1000, 1300, 1100, 1900, 2200),
			sides: []int{5}, isBent: true, goesUpAndDown: true, falls: 1,
		},
		{name: "two falls", runs: rowOf(1600, 1100, 1600, 2100, 900), isBent: true, goesUpAndDown: true, falls: 2},
		{
			name: "two falls between three sides", runs: rowOf(1000, 1600, 1100, 1700, 1200, 1400),
			sides: []int{2, 2, 2}, isBent: true, goesUpAndDown: true, falls: 2,
		},
		{
			name: "a fall, and a last run with a side of its own", runs: rowOf(1000, 1300, 900, 950, 1600),
			sides: []int{2, 2, 1}, isBent: true, goesUpAndDown: true, falls: 1,
		},
	} {
		b := FindBends(row.runs, sidesOf(row.runs, row.sides...), row.sides != nil)
		if b.InLength != row.isBent || len(b.Falls) != row.falls || (len(b.Swings) > 0) != row.goesUpAndDown {
			t.Errorf("%s: %+v", row.name, b)
		}
	}
}

func TestNoiseIsNoBend(t *testing.T) {
	runs := rowOf(1000, 1070, 1020, 1090, 1040)
	if FindBends(runs, Map{}, true).IsZero() {
		t.Fatal("the runs of a job without noise go up and down, but seem to be explained")
	}
	for i := range runs {
		runs[i].Noise = 60 << 20
	}
	if b := FindBends(runs, Map{}, true); !b.IsZero() {
		t.Errorf("with noise: %+v", b)
	}
}

func TestSidesExplainOneSwitchOfTheBatchSize(t *testing.T) {
	var runs []Run
	for i, peak := range []int64{500, 1000, 1100, 2000, 2100, 3000, 3100} {
		runs = append(runs, Run{Size: Size{SeqLen: 64, Batch: 1 + i}, Peak: peak << 20})
	}
	for _, c := range []struct {
		name   string
		runs   []Run
		sides  []int
		isBent bool
	}{
		{"a batch of one takes less", runs[:3], nil, false},
		{"a step", runs[:5], nil, true},
		{"a step between two sides", runs[:5], []int{3, 2}, false},
		{"two steps between three sides", runs, []int{3, 2, 2}, true},
	} {
		if b := FindBends(c.runs, sidesOf(c.runs, c.sides...), true); b.InBatch != c.isBent || b.InLength {
			t.Errorf("%s: %+v", c.name, b)
		}
	}
}

func TestASwingGrowsWithTheInputAndNeverShrinks(t *testing.T) {
	at := func(length, batch int) Size { return Size{SeqLen: length, Batch: batch} }
	b := Bends{Swings: []Swing{{at(100, 2), 50}, {at(100, 8), 400}}}
	wanted := map[Size]int64{at(50, 2): 50, at(200, 2): 100, at(100, 4): 100, at(100, 8): 400, at(100, 1): 400}
	for size, want := range wanted {
		if got := b.SwingAt(size); got != want {
			t.Errorf("at %v it is %d, want %d", size, got, want)
		}
	}
}

// Each order mixes the four sides of two switches, one by length and one by batch size.
func TestRunsThatNoOrderDividesHaveOneSide(t *testing.T) {
	job := Job{Unexplained: func(Size, []Size) int64 { return 0 }}
	for _, batch := range []int{1, 2, 4, 8, 16} {
		for _, length := range []int{16, 32, 64, 128, 256} {
			perToken := int64(8 << 20)
			if length <= 32 {
				perToken *= 3
			}
			if batch <= 2 {
				perToken *= 2
			}
			size := Size{SeqLen: length, Batch: batch}
			job.Runs = append(job.Runs, Run{Size: size, Peak: perToken * int64(length*batch)})
		}
	}
	if sides := Split(job); len(sides) != 1 || len(sides[0]) != len(job.Runs) {
		t.Errorf("the sides are %v", sides)
	}
}
