package allocator

import "testing"

// A weight, a temporary block that a result then splits, and a larger temporary block.
func outlineSplit(seqLen, _, _ int) (Outline, error) {
	n := int64(seqLen) << 20
	return Outline{Sizes: []int64{30 << 20, 2 * n, n, 3 * n}, Varies: []bool{false, true, true, true}, Write: func(w OpWriter) {
		w.Alloc(0)
		w.Free(w.Alloc(1))
		w.Alloc(2)
		w.Free(w.Alloc(3))
	}}, nil
}

func TestGeneratedFamily(t *testing.T) {
	f := GenerateFamily(outlineSplit)
	p, err := f.At(20, 1, 0)
	if err != nil {
		t.Fatal(err)
	}
	whole, _ := p.Sweep(SweepOptions{})
	top, _ := p.Sweep(SweepOptions{Floor: 130 << 20, OneLayout: true})
	if whole.Boundary != 130<<20 || top.Boundary != whole.Boundary || top.Replays >= whole.Replays {
		t.Errorf("boundary %d in %d replays; from a floor %d in %d", whole.Boundary, whole.Replays, top.Boundary, top.Replays)
	}
	r, err := f.Series(1, 0).Replay([]int{20, 30, 40}, SeriesOptions{EmptyCache: true})
	if err != nil || r.PeakReserved != 230<<20 || r.Allocated != 30<<20 {
		t.Errorf("a series must load once and take each input's sizes: %+v, %v", r, err)
	}
}
