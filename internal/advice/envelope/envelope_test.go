package envelope

import (
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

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

// Each line of the file is a chunk size, then the boundaries in MiB of lengths 128 to 768 at batch 1,
// replayed from the built-in model of ESMFold under default settings.
func TestCapCoversEveryLengthOfESMFold(t *testing.T) {
	text, err := os.ReadFile("testdata/esmfold.txt")
	if err != nil {
		t.Fatal(err)
	}
	random := rand.New(rand.NewPCG(32, 2))
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		truth := func(l, _ int) proto.Bytes {
			mib, _ := strconv.Atoi(fields[1+l-128])
			return proto.Bytes(mib) * proto.MiB
		}
		limit := map[string]float64{"0": 0.04, "64": 0.10}[fields[0]]
		for range 12 {
			from := 128 + random.IntN(320)
			to := from + 100 + random.IntN(669-from)
			g := Group{Swept: sweep(truth, []int{from, (from + to) / 2, to}, []int{1}), Spiky: fields[0] != "0", Replay: truth, Weights: 7900 * proto.MiB}
			if least, most, cells := compare(t, Fit(g), truth); least < 0 || most > limit || cells != to-from+1 {
				t.Errorf("chunk %s, lengths %d to %d: %.4f to %.4f above the boundary in %d cells", fields[0], from, to, least, most, cells)
			}
			g.Replay = nil
			if least, _, _ := compare(t, Fit(g), truth); least < 0 {
				t.Errorf("chunk %s, lengths %d to %d, without a model: %.4f below the boundary", fields[0], from, to, -least)
			}
		}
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
	g := Group{Swept: sweep(truth, []int{128, 256, 512}, []int{1, 4, 40}), Replay: truth, Outside: &outside}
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
