package proto

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
)

// CompareVariants orders workloads by their names and parameters, with whole numbers by value. It returns 0 for the
// versions of one job, which differ at most in their command line and job version.
func (w Workload) CompareVariants(o Workload) int {
	if w.Equal(o) {
		return 0
	}
	if order := strings.Compare(w.String(), o.String()); order != 0 {
		return order
	}
	own := w.WithoutVersion().Params
	other := o.WithoutVersion().Params
	names := slices.AppendSeq(slices.Collect(maps.Keys(own)), maps.Keys(other))
	slices.Sort(names)
	for _, name := range names {
		a, hasOwn := own[name]
		b, hasOther := other[name]
		switch {
		case !hasOwn:
			return -1
		case !hasOther:
			return 1
		case a != b:
			return compareValues(a, b)
		}
	}
	return 0
}

// compareValues puts whole numbers first, the shorter before the longer.
func compareValues(a, b string) int {
	rank := func(value string) int {
		if strings.Trim(value, "0123456789") == "" {
			return len(value)
		}
		return math.MaxInt
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), strings.Compare(a, b))
}
