package lint

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// If a second package read runs, whether one counts would again depend on who asks.
func TestOnlyPackageFactsReadsRuns(t *testing.T) {
	readsRuns := regexp.MustCompile(`registry\.(Record|Records|Run|CountedRun)\b|\.Records\b|\.RecordOf\(`)
	// Package builtin writes the records of the built-in data.
	exempt := []string{"internal/advice/facts", "internal/advice/builtin"}
	checked := 0
	for file, text := range load(t).product() {
		if !strings.HasPrefix(file, "internal/advice/") || slices.Contains(exempt, path.Dir(file)) {
			continue
		}
		checked++
		if found := readsRuns.FindString(text); found != "" {
			t.Errorf("%s uses %s: add what it needs to facts.Fact instead", file, found)
		}
	}
	if checked == 0 {
		t.Error("no file was checked")
	}
}
