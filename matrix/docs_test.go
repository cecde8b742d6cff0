package matrix

import (
	"os"
	"reflect"
	"strings"
	"testing"
)

// page is a page of the manual, cut into its fenced blocks.
func page(t *testing.T, name string) (text string, blocks [][2]string) {
	t.Helper()
	source, err := os.ReadFile("../docs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	for i, part := range strings.Split(string(source), "```") {
		if language, body, ok := strings.Cut(part, "\n"); i%2 == 1 && ok {
			blocks = append(blocks, [2]string{language, body})
		}
	}
	return string(source), blocks
}

// TestPageRuns expands every file on the page.
func TestPageRuns(t *testing.T) {
	_, blocks := page(t, "matrix.md")
	_, more := page(t, "rollouts.md")
	blocks = append(blocks, more...)
	files := 0
	for _, block := range blocks {
		if block[0] != "yaml" {
			continue
		}
		files++
		if _, err := Expand([]byte(block[1]), Options{Installed: fleet()}); err != nil {
			t.Errorf("%s\n%v", block[1], err)
		}
	}
	if files < 2 {
		t.Errorf("only %d files on the pages", files)
	}
}

// TestPageIsWhole: every key is on the page.
func TestPageIsWhole(t *testing.T) {
	text, _ := page(t, "matrix.md")
	want := append(settable(), "workload.params", "exclude", "include")
	for _, word := range want {
		if !strings.Contains(text, "`"+word+"`") {
			t.Errorf("docs/matrix.md does not name `%s`", word)
		}
	}
}

func TestHelpListsESMFoldsParameters(t *testing.T) {
	help, err := os.ReadFile("../docs/reference/matrix-file.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range keysOf(reflect.TypeFor[FileESMFold]()) {
		if !strings.Contains(string(help), "\n| `"+name+"` |") {
			t.Errorf("help matrix-file has no row for the parameter %s", name)
		}
	}
}
