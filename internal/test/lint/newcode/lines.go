package main

import (
	"maps"
	"slices"
	"strings"
)

// lineSet holds numbers of lines, which start at 1.
type lineSet map[int]bool

// newLines returns the new and changed lines of each file that differs. Each earlier line accounts for one line
// with the same text, preferably in the same file. So a line that has moved is old, but a copy of it is new.
func newLines(before, now sources) map[string]lineSet {
	added := map[string]lineSet{}
	removed := map[string]int{}
	for file, text := range now {
		if text == before[file] {
			continue
		}
		unmatched := countLines(before[file])
		added[file] = lineSet{}
		for i, line := range strings.Split(text, "\n") {
			if !takeLine(unmatched, line) {
				added[file][i+1] = true
			}
		}
		addCounts(removed, unmatched)
	}
	for file, text := range before {
		if _, exists := now[file]; !exists {
			addCounts(removed, countLines(text))
		}
	}
	for _, file := range slices.Sorted(maps.Keys(added)) {
		dropMovedLines(added[file], now[file], removed)
	}
	return added
}

func dropMovedLines(added lineSet, text string, removed map[string]int) {
	for i, line := range strings.Split(text, "\n") {
		if added[i+1] && takeLine(removed, line) {
			delete(added, i+1)
		}
	}
}

func countLines(text string) map[string]int {
	counts := map[string]int{}
	for line := range strings.SplitSeq(text, "\n") {
		counts[withoutAlignment(line)]++
	}
	return counts
}

func addCounts(total, counts map[string]int) {
	for line, count := range counts {
		total[line] += count
	}
}

// takeLine lowers the count of a line by one, and reports whether there was one left.
func takeLine(counts map[string]int, line string) bool {
	key := withoutAlignment(line)
	if counts[key] == 0 {
		return false
	}
	counts[key]--
	return true
}

// withoutAlignment drops the padding that gofmt changes when a neighbouring line changes. It keeps the indentation.
func withoutAlignment(line string) string {
	code := strings.TrimLeft(line, " \t")
	indentation := strings.TrimSuffix(line, code)
	return indentation + strings.Join(strings.Fields(code), " ")
}
