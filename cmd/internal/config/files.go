package config

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/oomfleet/oomfleet/internal/base/validate"
)

// maxPatternBytes keeps a pattern well within what the fleet stores of a name.
const maxPatternBytes = 512

// Files corrects which files agents watch for one workload. Each entry is a file, a folder or a pattern like
// conf/*.yaml, relative to the job's folder unless it begins with / or ~/.
type Files struct {
	Watch  []string `yaml:"watch,omitempty"`
	Ignore []string `yaml:"ignore,omitempty"`
}

func (f *Fleet) checkFiles(errs *validate.Problems) {
	for _, workload := range slices.Sorted(maps.Keys(f.Files)) {
		for _, pattern := range slices.Concat(f.Files[workload].Watch, f.Files[workload].Ignore) {
			problem := findPatternProblem(pattern)
			errs.AddIf(problem != "", "files.%.80s: %.80q %s", workload, pattern, problem)
		}
	}
}

func findPatternProblem(pattern string) string {
	for part := range strings.SplitSeq(pattern, "/") {
		if _, err := filepath.Match(part, ""); err != nil {
			return `is not a valid pattern: put \ before a [ or \ that is part of a name`
		}
	}
	switch {
	case pattern == "" || strings.ContainsFunc(pattern, unicode.IsControl):
		return "is empty or has a control character"
	case len(pattern) > maxPatternBytes:
		return "is too long: name a folder, or use *"
	case strings.Contains(pattern, "**"):
		return "has **, which is not supported: name the folder, and all that lies below it is meant"
	case filepath.Clean(pattern) == "/":
		return "means every file of the machine: name the job's own"
	}
	return ""
}
