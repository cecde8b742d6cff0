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
	exempt := []string{"coordinator/internal/advice/facts", "coordinator/internal/advice/builtin"}
	checked := 0
	for file, text := range load(t).product() {
		if !strings.HasPrefix(file, "coordinator/internal/advice/") || slices.Contains(exempt, path.Dir(file)) {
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

// A rule in .golangci.yml keeps the steps after facts from importing the registry. They could still reach it through
// the view in a facts.Reader, which needs no import.
func TestTheStepsAfterFactsReadNoView(t *testing.T) {
	readsView := regexp.MustCompile(`\.View\b`)
	exempt := []string{"coordinator/internal/advice/facts", "coordinator/internal/advice/builtin"}
	const entrance = "coordinator/internal/advice/recommend/index.go"
	files := load(t).product()
	for file, text := range files {
		isStep := strings.HasPrefix(file, "coordinator/internal/advice/") && !slices.Contains(exempt, path.Dir(file))
		if isStep && readsView.MatchString(text) != (file == entrance) {
			t.Errorf("%s: only %s may name a view; add what a step needs to package facts", file, entrance)
		}
	}
}
