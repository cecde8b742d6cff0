package main

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

// TestCommandsInSentences: the commands, flags and help topics that the manual
// names in its running text exist.
func TestCommandsInSentences(t *testing.T) {
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	reference, err := filepath.Glob("../../docs/reference/*.md")
	if err != nil {
		t.Fatal(err)
	}
	pages = append(pages, reference...)
	found := 0
	for _, page := range append(pages, "../../README.md", "../../CHANGELOG.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile("`fleetctl\\s+(?:help\\s+)?([a-z][^`]*)`").FindAllStringSubmatch(string(text), -1) {
			found++
			c, rest, err := program().NewRoot(cli.Streams{}).Find(strings.Fields(m[1]))
			if err != nil || c.HasSubCommands() && len(rest) > 0 && !strings.HasPrefix(rest[0], "-") {
				t.Errorf("%s: %s is no command", page, m[0])
				continue
			}
			c.InitDefaultHelpFlag()
			for _, word := range rest {
				if word == "--" {
					break
				}
				if name, ok := strings.CutPrefix(word, "--"); ok && c.Flag(name) == nil {
					t.Errorf("%s: %s has no flag %s", page, m[0], word)
				}
			}
		}
	}
	if found < 20 {
		t.Errorf("only %d commands", found)
	}
}

func TestHelpTopics(t *testing.T) {
	for args, want := range map[string]string{"help tables": "max_memory_reserved", "--help": "fleetctl verdicts"} {
		var out bytes.Buffer
		if code := program().Run(t.Context(), strings.Fields(args), cli.Streams{Out: &out, Err: &out}); code != exitcode.OK || !strings.Contains(out.String(), want) {
			t.Errorf("%s ends with %d and lacks %q:\n%s", args, code, want, &out)
		}
	}
}

// TestMatrixPage checks that the page's example matrix expands to the cells that the page shows.
func TestMatrixPage(t *testing.T) {
	const page = "../../docs/matrix.md"
	sh := &shell{files: map[string]string{"example.yaml": saveFirstMatrix(t, page)}, dir: t.TempDir()}
	sh.play(t, blocksOf(t, page, "console matrix"))
}

// saveFirstMatrix writes the first YAML block of a page to a file, and returns its path.
func saveFirstMatrix(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(text), "```yaml\n")
	source, _, _ := strings.Cut(rest, "```")
	path := filepath.Join(t.TempDir(), "matrix.yaml")
	if err := os.WriteFile(path, []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
