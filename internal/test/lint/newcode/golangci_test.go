package main

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
)

func writeReport(t *testing.T, text string) (file string) {
	t.Helper()
	folder := t.TempDir()
	write(t, folder, "report.json", text)
	return filepath.Join(folder, "report.json")
}

func TestSomeLintersCountOnlyInNewLines(t *testing.T) {
	repository, base := newRepository(t)
	mustGit(t, repository, "mv", "old", "moved")
	for _, test := range []struct {
		linter, file string
		counts       bool
	}{
		{"errcheck", "committed/p.go", true},
		{"ineffassign", "committed/p.go", true},
		{"errcheck", "moved/p.go", false},
		{"ineffassign", "moved/p.go", false},
		{"govet", "moved/p.go", true},
	} {
		const form = `{"Issues": [{"FromLinter": %q, "Text": "wrong", "Pos": {"Filename": %q, "Line": 4}}]}`
		var out strings.Builder
		err := judgeReport(&out, repository, base, writeReport(t, fmt.Sprintf(form, test.linter, test.file)))
		want := "golangci-lint: no findings\n"
		if test.counts {
			want = fmt.Sprintf("%s:4: wrong (%s)\n", test.file, test.linter)
		}
		if (err != nil) != test.counts || out.String() != want {
			t.Errorf("%+v: got %v and %q, want %q", test, err, &out, want)
		}
	}
}

func TestAnEmptyReportFails(t *testing.T) {
	repository, base := newRepository(t)
	if err := judgeReport(io.Discard, repository, base, writeReport(t, "")); err == nil {
		t.Error("a run that wrote no report passed")
	}
}
