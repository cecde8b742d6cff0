package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
)

// onlyForNewCode are the linters of .golangci.yml whose findings do not count in older lines. golangci-lint's own
// --new-from-rev would apply to all linters, and takes a line that has moved for a new one.
var onlyForNewCode = map[string]bool{"errcheck": true, "ineffassign": true}

// issue is a finding in golangci-lint's JSON report.
type issue struct {
	FromLinter string
	Text       string
	Pos        struct {
		Filename string
		Line     int
	}
}

// judgeReport prints the findings that count in a JSON report of golangci-lint. It fails if there are any.
func judgeReport(out io.Writer, repository, base, reportFile string) error {
	issues, err := readReport(reportFile)
	if err != nil {
		return err
	}
	before, err := readCommit(repository, base)
	if err != nil {
		return err
	}
	now, err := readWorkTree(repository)
	if err != nil {
		return err
	}
	isNew := newLines(before, now)
	count := 0
	for _, found := range issues {
		if onlyForNewCode[found.FromLinter] && !isNew[found.Pos.Filename][found.Pos.Line] {
			continue
		}
		fmt.Fprintf(out, "%s:%d: %s (%s)\n", found.Pos.Filename, found.Pos.Line, found.Text, found.FromLinter)
		count++
	}
	if count > 0 {
		return fmt.Errorf("findings of golangci-lint: %d", count)
	}
	fmt.Fprintln(out, "golangci-lint: no findings")
	return nil
}

func readReport(file string) ([]issue, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var report struct{ Issues []issue }
	if err := json.Unmarshal(text, &report); err != nil {
		return nil, fmt.Errorf("read the report of golangci-lint: %w", err)
	}
	return report.Issues, nil
}
