// Package lists has the few functions on slices that the standard library lacks. None changes its argument.
//
// Start reading at Group.
package lists

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Group puts the items with equal keys together. The groups are in the order of their first items, and none is empty.
func Group[T any, K comparable](items []T, key func(T) K) (groups [][]T) {
	// The groups are counted first: growing a long one copies it several times.
	places := map[K]int{}
	placeOf := make([]int, len(items))
	var sizes []int
	for i, item := range items {
		k := key(item)
		place, isSeen := places[k]
		if !isSeen {
			place = len(sizes)
			places[k] = place
			sizes = append(sizes, 0)
		}
		placeOf[i] = place
		sizes[place]++
	}
	groups = Map(sizes, func(size int) []T { return make([]T, 0, size) })
	for i, place := range placeOf {
		groups[place] = append(groups[place], items[i])
	}
	return groups
}

// Map returns one property of each item, in order. It is nil if there are no items.
func Map[T, V any](items []T, property func(T) V) (values []V) {
	values = slices.Grow(values, len(items))
	for _, item := range items {
		values = append(values, property(item))
	}
	return values
}

// Keep returns the items that pass a test, in order. It is nil if none does.
func Keep[T any](items []T, test func(T) bool) (kept []T) {
	for _, item := range items {
		if test(item) {
			kept = append(kept, item)
		}
	}
	return kept
}

// Distinct returns the different values that one property has among the items, sorted.
func Distinct[T any, V cmp.Ordered](items []T, property func(T) V) []V {
	values := Map(items, property)
	slices.Sort(values)
	return slices.Compact(values)
}

// AddNew returns the list with the items that it lacks, leaving out zero values. It does not change the list.
func AddNew[T comparable](list []T, items ...T) []T {
	var zero T
	for _, item := range items {
		if item != zero && !slices.Contains(list, item) {
			list = append(slices.Clip(list), item)
		}
	}
	return list
}

// JoinFirst returns the first few texts between commas, and counts the others: "a, b and 3 more".
func JoinFirst(texts []string, most int) string {
	if len(texts) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(texts[:most], ", "), len(texts)-most)
	}
	return strings.Join(texts, ", ")
}

// Counted returns a number of items in words: "1 cell", "2 cells".
func Counted(n int, noun string) string { return CountedAs(n, noun, noun+"s") }

// CountedAs is Counted with another plural: "1 cell has", "3 cells have".
func CountedAs(n int, one, several string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, several)
}

// CompareNatural orders texts with their numbers by value: gpu-9 comes before gpu-10, and 580.95 before 580.159.
func CompareNatural(a, b string) int {
	for x, y := a, b; x != "" && y != ""; {
		restX, restY := strings.TrimLeft(x, "0123456789"), strings.TrimLeft(y, "0123456789")
		order := cmp.Compare(x[0], y[0])
		if restX == x || restY == y {
			restX, restY = x[1:], y[1:]
		} else {
			m, n := strings.TrimLeft(x[:len(x)-len(restX)], "0"), strings.TrimLeft(y[:len(y)-len(restY)], "0")
			order = cmp.Or(cmp.Compare(len(m), len(n)), cmp.Compare(m, n))
		}
		if order != 0 {
			return order
		}
		if x, y = restX, restY; (x == "") != (y == "") {
			return cmp.Compare(x, y)
		}
	}
	return cmp.Compare(a, b)
}
