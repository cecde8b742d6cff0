package main

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the output that transcripts show, where it no longer matches")

// inFile tells the steps which file they stand in, since tests change their working directory.
func inFile(t *testing.T, file string, blocks [][]step) [][]step {
	t.Helper()
	path, err := filepath.Abs(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, steps := range blocks {
		for i := range steps {
			steps[i].path = path
		}
	}
	return blocks
}

// rewrite replaces the output that a step shows in its file.
func (s step) rewrite(t *testing.T, got string) {
	t.Helper()
	text, err := os.ReadFile(s.path)
	if err != nil {
		t.Fatal(err)
	}
	shown := "\n" + s.typed
	for _, line := range s.output {
		shown += line + "\n"
	}
	printed := "\n" + s.typed
	for line := range strings.Lines(got) {
		printed += strings.TrimRight(line, " \n") + "\n"
	}
	for _, next := range []string{"$ ", "```"} {
		before, after, found := strings.Cut(string(text), shown+next)
		if !found {
			continue
		}
		if err := os.WriteFile(s.path, []byte(before+printed+next+after), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Logf("%s: rewritten", s.at)
		return
	}
	t.Errorf("%s: the step is no longer in its file", s.at)
}

func TestRewriteChangesOnlyItsStep(t *testing.T) {
	const page = "```console\n$ fleetctl a\nold\n...\n$ fleetctl a \\\n  b\n```\ntext\n"
	path := filepath.Join(t.TempDir(), "page.md")
	if err := os.WriteFile(path, []byte(page), 0o600); err != nil {
		t.Fatal(err)
	}
	steps := blocksOf(t, path, "console")[0]
	steps[0].rewrite(t, "one\n\ntwo  \n")
	steps[1].rewrite(t, "three")
	got, err := os.ReadFile(path)
	const want = "```console\n$ fleetctl a\none\n\ntwo\n$ fleetctl a \\\n  b\nthree\n```\ntext\n"
	if err != nil || string(got) != want {
		t.Errorf("got %q, %v", got, err)
	}
}
