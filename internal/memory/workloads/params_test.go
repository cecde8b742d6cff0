package workloads

import (
	"math"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestConvertMattersOnlyForHalvingOnTheGPU(t *testing.T) {
	for given, want := range map[[2]string]string{{"float16", "cpu"}: "", {"float16", "gpu"}: "gpu", {"float32", "gpu"}: ""} {
		if m, err := Open(ESMFold, map[string]string{"stem": given[0], "convert": given[1]}); err != nil || m.Params["convert"] != want {
			t.Errorf("%v: %v, %v", given, m, err)
		}
	}
}

func TestAtomsOfARepeatedSequenceArePaddedTo32(t *testing.T) {
	for length, want := range map[int]int{3: 32, 4: 64, 7: 96, 14: 128} { // W has 14 heavy atoms, and G has 4
		if got := countAtoms("WG", length); got != want {
			t.Errorf("%d residues have %d atoms, want %d", length, got, want)
		}
	}
}

func TestResidueMarginGrowsWithPairsAndSamples(t *testing.T) {
	m, _ := Open(ESMFold2, nil)
	if got := m.ResidueMargin(1024, 4); got != (64+1024+4*256)*proto.MiB {
		t.Errorf("the margin is %s", got)
	}
}

func TestALongRunLosesPassesAndBlocksButKeepsSome(t *testing.T) {
	m, _ := Open(ESMFold2, map[string]string{"recycles": "8"})
	r := m.describeReplay(1e6, 1, 2)
	if r.shorten(); r.passes != 2 || r.blocks != 3 {
		t.Errorf("%d passes and %d blocks are left", r.passes, r.blocks)
	}
	if m.Doubt(m.process.Longest, 1, 0) != "" || m.Doubt(m.process.Longest+1, 1, 0) == "" {
		t.Error("doubt must start just above the longest length that was checked")
	}
}

func TestSecondsAddTheirParts(t *testing.T) {
	c := &timeModel{Start: 1, Residue: 0.5, Pair: 0.25, Pass: 2, BlockResidue: 1, BlockPair: 2, BlockTriple: 3, BlockChunk: 5}
	m := Model{process: &process{Seconds: c}, options: options{passes: 2, blocks: 3}}
	const block = 8*(1+4*(2+4*3)) + 3*5 // 8 residues in 3 chunks
	if got, want := m.Seconds(4, 2, 3), 1+8*(0.5+4*0.25)+2*(2+3*block); math.Abs(got-want) > 1e-6 {
		t.Errorf("%v s, want %v", got, want)
	}
}
