package envelope

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

var ranges = flag.Int("ranges", 3, "how many ranges of lengths are fitted for each batch and chunk size")

// compare returns how far the cap lies above the truth, at least and at most, in all cells of all domains.
func compare(t *testing.T, formulas []Formula, truth Replay) (least, most float64, cells int) {
	t.Helper()
	least = 1
	seen := map[[2]int]bool{}
	for _, f := range formulas {
		for b := f.Domain.Batch[0]; b <= f.Domain.Batch[1] && f.Target == proto.TargetCap; b++ {
			for l := f.Domain.SeqLen[0]; l <= f.Domain.SeqLen[1]; l++ {
				if seen[[2]int{l, b}] {
					t.Fatalf("length %d at batch %d is in two domains", l, b)
				}
				seen[[2]int{l, b}] = true
				excess := float64(f.Bytes(l, b))/float64(truth(l, b)) - 1
				least, most = min(least, excess), max(most, excess)
			}
		}
	}
	return least, most, len(seen)
}

func sweep(truth Replay, lengths, batches []int) (cells []Cell) {
	for _, b := range batches {
		for _, l := range lengths {
			cells = append(cells, Cell{l, b, truth(l, b)})
		}
	}
	return cells
}

// Each line of the file is a chunk size and a batch, then the boundaries in MiB of lengths 128 to 768,
// replayed from the built-in model of ESMFold under default settings.
func TestCapCoversEveryLengthOfESMFold(t *testing.T) {
	text, err := os.ReadFile("testdata/esmfold.txt")
	if err != nil {
		t.Fatal(err)
	}
	random := rand.New(rand.NewPCG(32, 2))
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		batch, _ := strconv.Atoi(fields[1])
		truth := func(l, _ int) proto.Bytes {
			mib, _ := strconv.Atoi(fields[2+l-128])
			return proto.Bytes(mib) * proto.MiB
		}
		limit := map[string]float64{"0": 0.04, "64": 0.10}[fields[0]]
		for i := range *ranges {
			from, to := 128, 768
			if i > 0 {
				from += random.IntN(320)
				to = from + 100 + random.IntN(669-from)
			}
			name := fmt.Sprintf("chunk %s, batch %d, lengths %d to %d", fields[0], batch, from, to)
			g := Group{Swept: sweep(truth, []int{from, (from + to) / 2, to}, []int{batch}), Chunked: fields[0] != "0",
				Replay: truth, Budget: 641, Weights: 7900 * proto.MiB}
			if !g.Chunked {
				g.SmoothUpTo = 1
			}
			formulas := Fit(g)
			least, most, cells := compare(t, formulas, truth)
			if i == 0 {
				t.Logf("%s: %d formulas, %.2f to %.2f %% above", name, len(formulas), 100*least, 100*most)
			}
			if least < 0 || most > limit || cells != to-from+1 {
				t.Errorf("%s: %.4f to %.4f above the boundary in %d cells", name, least, most, cells)
			}
			g.Budget = 0
			if least, _, _ := compare(t, Fit(g), truth); least < 0 {
				t.Errorf("%s, from a sample: %.4f below the boundary", name, -least)
			}
			g.Replay = nil
			if least, _, _ := compare(t, Fit(g), truth); least < 0 {
				t.Errorf("%s, without a model: %.4f below the boundary", name, -least)
			}
		}
	}
}

func TestReplaysAndFormulasAreBounded(t *testing.T) {
	replays := 0
	zigzag := func(l, b int) proto.Bytes { return proto.Bytes(b) * (10*proto.GiB + proto.Bytes(l%2)*proto.GiB) }
	g := Group{Swept: sweep(zigzag, []int{1, 300}, []int{2, 4}), Budget: 600}
	g.Replay = func(l, b int) proto.Bytes {
		replays++
		return zigzag(l, b)
	}
	formulas := Fit(g)
	if least, _, cells := compare(t, formulas, zigzag); least < 0 || cells != 900 || len(formulas) > 2*mostRanges+1 || replays > g.Budget+mostLengths {
		t.Errorf("%d formulas from %d replays, at least %.4f above the boundary in %d cells", len(formulas), replays, least, cells)
	}
	if first, last := formulas[0].Notes[0], formulas[len(formulas)-1].Notes[0]; !strings.Contains(first, "every cell") || !strings.Contains(last, "a sample") {
		t.Errorf("the notes are %q and %q", first, last)
	}
}

func TestBatchOneGetsItsOwnFormula(t *testing.T) {
	truth := func(l, b int) proto.Bytes {
		need := 8*proto.GiB + proto.Bytes(9000*b*l*l)
		if b > 1 {
			need += proto.Bytes(16 * b * l * l * l)
		}
		return need
	}
	outside := 700 * proto.MiB
	g := Group{Swept: sweep(truth, []int{128, 256, 512}, []int{1, 4, 40}), Replay: truth, SmoothUpTo: 40, Outside: &outside}
	formulas := Fit(g)
	if least, most, cells := compare(t, formulas, truth); least < 0.01 || most > 0.02 || cells != 385*40 {
		t.Errorf("%.4f to %.4f above the boundary in %d cells", least, most, cells)
	}
	limit, reserve := formulas[0], formulas[len(formulas)/2]
	if beside := reserve.Bytes(300, 1) - limit.Bytes(300, 1); beside <= outside || beside > outside+20*proto.MiB || len(limit.Margins) == 0 {
		t.Errorf("the reserve is %s above the cap, whose margins are %v", beside, limit.Margins)
	}
	g.Replay = nil // nothing says what batches 2 and 3 need
	if least, _, cells := compare(t, Fit(g), truth); least < 0.05 || cells != 385*38 {
		t.Errorf("without a model: at least %.4f above the boundary in %d cells", least, cells)
	}
}
