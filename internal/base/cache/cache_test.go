package cache

import (
	"errors"
	"testing"
)

// TestCacheIsBounded: what is kept is bounded by number and by weight, and what is
// too large for the cache is answered all the same.
func TestCacheIsBounded(t *testing.T) {
	const maxValues, maxWeight = 16, 1000
	var k Cache[int, int]
	most := Limit{maxValues, maxWeight}
	reads := 0
	get := func(n, weight int) {
		t.Helper()
		if got, err := k.Load(n, most, func() (int, int, error) { reads++; return n, weight, nil }); got != n || err != nil {
			t.Errorf("%d is %d, %v", n, got, err)
		}
	}
	for n := range maxValues + 1 {
		get(n, 1)
	}
	get(1, 1)
	if reads != maxValues+1 || len(k.known) != maxValues || k.weight != maxValues {
		t.Errorf("%d reads, %d are kept with weight %d", reads, len(k.known), k.weight)
	}
	get(100, maxWeight-1) // and one of those before
	if len(k.known) != 2 || k.weight != maxWeight {
		t.Errorf("beside a large one %d are kept with weight %d", len(k.known), k.weight)
	}
	reads = 0
	get(101, maxWeight+1)
	get(101, maxWeight+1)
	if reads != 2 || len(k.known) != 0 || k.weight != 0 || len(k.order) != 0 {
		t.Errorf("of one that is too large: %d reads, %d are kept with weight %d", reads, len(k.known), k.weight)
	}
}

func TestErrorsAreNotKeptAndKeysCountOnce(t *testing.T) {
	var k Cache[int, int]
	most, failed := Limit{Values: 2, Weight: 10}, errors.New("failed")
	if _, err := k.Load(1, most, func() (int, int, error) { return 0, 1, failed }); !errors.Is(err, failed) {
		t.Errorf("the error is %v", err)
	}
	k.Put(1, 7, 3, most)
	k.Put(1, 8, 4, most)
	value, _ := k.Get(1)
	if values, weight := k.Size(); value != 7 || values != 1 || weight != 3 || len(k.order) != 1 {
		t.Errorf("%d is kept, among %d of weight %d", value, values, weight)
	}
}
