// Newcode checks that the Go and Python written since release 0.7.0 is easy to read. It limits the length of lines
// and the cognitive complexity of functions, and refuses the four dense habits in habits.go.
// Older lines are left alone, even if they have moved to another file.
//
// Run it in the repository's root, with the files or folders to report on:
//
//	go run ./internal/test/lint/newcode [PATH...]
//
// It only parses, so it takes about a second. The rules for all Go code, old and new, are in .golangci.yml.
//
// With -golangci FILE it prints the findings in a report of golangci-lint instead, without those of errcheck and
// ineffassign in older lines. .ci/golangci-lint calls it that way.
package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// baseCommit is release 0.7.0, the last commit before these rules.
const baseCommit = "90b5e5c4"

func main() {
	report := flag.String("golangci", "", "a JSON report of golangci-lint to judge")
	flag.Parse()
	var err error
	if *report != "" {
		err = judgeReport(os.Stdout, ".", baseCommit, *report)
	} else {
		err = run(os.Stdout, ".", baseCommit, flag.Args())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "newcode:", err)
		os.Exit(1)
	}
}

// run prints the findings in the given paths of a repository, or in all of it. It fails if there are any.
func run(out io.Writer, repository, base string, paths []string) error {
	paths, err := cleanPaths(repository, paths)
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
	findings := slices.DeleteFunc(check(before, now), func(f finding) bool { return !isBelowAny(f.file, paths) })
	for _, f := range findings {
		fmt.Fprintf(out, "%s:%d: %s\n", f.file, f.line, f.message)
	}
	if len(findings) > 0 {
		return fmt.Errorf("findings in the code that is new since %s: %d", base, len(findings))
	}
	fmt.Fprintf(out, "newcode: no findings in the code that is new since %s\n", base)
	return nil
}

// cleanPaths turns package patterns such as ./agent/... into paths, and refuses those that do not exist.
func cleanPaths(repository string, patterns []string) ([]string, error) {
	if len(patterns) == 0 {
		return []string{"."}, nil
	}
	var paths []string
	for _, pattern := range patterns {
		cleaned := path.Clean(strings.TrimSuffix(pattern, "..."))
		if _, err := os.Stat(filepath.Join(repository, cleaned)); err != nil {
			return nil, fmt.Errorf("%s is no file or folder below the repository's root", pattern)
		}
		paths = append(paths, cleaned)
	}
	return paths, nil
}

func isBelowAny(file string, paths []string) bool {
	return slices.ContainsFunc(paths, func(p string) bool {
		return p == "." || p == file || strings.HasPrefix(file, p+"/")
	})
}
