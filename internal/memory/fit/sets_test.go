package fit

import "testing"

func TestOneShortRunKeepsTheConstant(t *testing.T) {
	models, err := Fit([]Point{
		{SeqLen: 96, Batch: 1, Process: 1900 << 20}, {SeqLen: 768, Batch: 1, Process: 6000 << 20},
		{SeqLen: 1536, Batch: 1, Process: 12800 << 20}, {SeqLen: 3072, Batch: 1, Process: 25000 << 20},
	}, Options{})
	if err != nil {
		t.Fatal(err)
	}
	if m := models[0]; m.ResidualMaxRel > 0.15 || m.Predict(96, 1).Value < 1800<<20 {
		t.Errorf("the terms %+v miss by %.2f", m.Terms, m.ResidualMaxRel)
	}
}
