package caching

import (
	"fmt"
	"slices"
)

const (
	// SureAfter is how many equal allocations in a row make it certain that two runs
	// go the same way again; astray is how many may differ before that.
	SureAfter = 8
	astray    = 64
)

// align lays allocations over those of a program: j of the program's have been
// made, and extra that it lacks.
func align(have, want []request) (j, extra int, err error) {
	i := 0
	for i < len(have) {
		if j < len(want) && have[i] == want[j] {
			i, j = i+1, j+1
			continue
		}
		k := 1
		for k <= astray && !sameWay(have[min(i+k, len(have)):], want[j:]) {
			k++
		}
		if k > astray || j >= len(want) {
			return 0, 0, fmt.Errorf("%w: it differs from allocation %d on (%d bytes)", ErrSplice, i, have[i].size)
		}
		k = min(k, len(have)-i)
		i, extra = i+k, extra+k
	}
	return j, extra, nil
}

// sameWay is whether two runs ask for the same, as far as it takes to be sure. At
// the end of one nothing is left to disagree.
func sameWay(have, want []request) bool {
	n := min(SureAfter, len(have), len(want))
	return slices.Equal(have[:n], want[:n]) && (n > 0 || len(have) == 0)
}

// alignApart is align for runs of which either has long parts that the other lacks: one
// compiled and tuned its kernels, the other found them in a cache. Where they part, they
// go on at the nearest place where they surely agree. differ counts what lies between.
func alignApart(have, want []request) (j, differ int, ok bool) {
	places := map[[SureAfter]request][]int{}
	for k := 0; k+SureAfter <= len(want); k++ {
		key := [SureAfter]request(want[k:])
		places[key] = append(places[key], k)
	}
	for i := 0; i < len(have); {
		if j < len(want) && have[i] == want[j] {
			i, j = i+1, j+1
			continue
		}
		skip, far := -1, len(have)+len(want) // of have; of both together
		for k := 0; k < far && i+k+SureAfter <= len(have); k++ {
			all := places[[SureAfter]request(have[i+k:])]
			if n, _ := slices.BinarySearch(all, j); n < len(all) && k+all[n]-j < far {
				skip, far = k, k+all[n]-j
			}
		}
		if skip < 0 {
			return 0, 0, false
		}
		i, j, differ = i+skip, j+far-skip, differ+far
	}
	return j, differ, true
}
