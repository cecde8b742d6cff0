package foldplan

import (
	"cmp"
	"strconv"
	"strings"
	"unicode"
)

// maxStem is the most bytes of a name that go into a file name.
const maxStem = 120

// fileStems returns a file name without extension for each protein. No two are equal,
// even on a file system that ignores case. The first protein with a name keeps it.
func fileStems(proteins []*protein) []string {
	stems, next := make([]string, len(proteins)), make(map[string]int, len(proteins))
	claim := func(i int, stem string) {
		if key := strings.ToUpper(stem); next[key] == 0 {
			stems[i], next[key] = stem, 2
		}
	}
	for i, p := range proteins {
		if safeStem(p.name) == p.name {
			claim(i, p.name)
		}
	}
	for i, p := range proteins {
		if stems[i] != "" {
			continue
		}
		stem := safeStem(p.name)
		key := strings.ToUpper(stem)
		for claim(i, stem); stems[i] == ""; next[key]++ {
			claim(i, stem+"_"+strconv.Itoa(next[key]))
		}
	}
	return stems
}

// safeStem replaces what a shell or a file system would interpret.
func safeStem(name string) string {
	name = strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsMark(r) || unicode.IsDigit(r) || r == '.' || r == '-' {
			return r
		}
		return '_'
	}, name[:min(len(name), maxStem)])
	return cmp.Or(strings.TrimLeft(name, ".-"), "protein")
}

// spreadsheetText keeps a spreadsheet from taking a name for a formula.
func spreadsheetText(name string) string {
	if strings.IndexAny(name, "=+-@\t\r") == 0 {
		return "'" + name
	}
	return name
}
