package quota_test

import "testing"

// TestBuiltInAnswerWithoutTorchHoldsForAll asks for a measured length and a replayed one.
func TestBuiltInAnswerWithoutTorchHoldsForAll(t *testing.T) {
	a, _ := carried(t)
	a.Carried = true
	boundaries := map[int64]bool{}
	for _, length := range []int{384, 500} {
		q := question(length, 1, anyOrigin)
		general, err := a.Recommend(q)
		if err != nil {
			t.Fatal(err)
		}
		for _, q.Torch = range []string{"2.11", "2.12", "2.15"} {
			r, err := a.Recommend(q)
			if err != nil || r.Boundary > general.AllocatorCap {
				t.Errorf("length %d needs %s on torch %s, but the cap for any torch is %s: %v",
					length, r.Boundary, q.Torch, general.AllocatorCap, err)
			}
			boundaries[int64(r.Boundary)] = true
		}
	}
	if len(boundaries) <= 2 {
		t.Errorf("the version of torch changes no boundary: %v", boundaries)
	}
}
