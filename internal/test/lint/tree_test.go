package lint

import (
	"io/fs"
	"os"
	"path"
	"strings"
	"sync"
	"testing"
)

const root = "../../.."

// tree is the repository's text files.
type tree struct {
	texts map[string]string // by path from the root
}

// read loads the tree once. It walks the folders itself instead of asking git:
// files that a test opens are part of the go command's cache key, so a cached
// pass is never older than the tree.
var read = sync.OnceValues(func() (*tree, error) {
	t := &tree{texts: make(map[string]string)}
	files := os.DirFS(root)
	err := fs.WalkDir(files, ".", func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && file != "." && skipped(file):
			return fs.SkipDir
		case !entry.Type().IsRegular(), file == ".git": // a file, in a worktree of git
			return nil
		}
		switch path.Ext(file) {
		case ".parquet", ".jsonl", ".csv", ".png", ".gz", ".zst", ".sum", ".test", ".prof":
			return nil // recorded data and pictures
		}
		text, err := fs.ReadFile(files, file)
		if !strings.Contains(string(text), "\x00") {
			t.texts[file] = string(text)
		}
		return err
	})
	return t, err
})

// skipped reports whether a folder holds nothing of the project's own.
func skipped(folder string) bool {
	hidden := strings.HasPrefix(path.Base(folder), ".") && folder != ".ci"
	return hidden || folder == "bin" || folder == "dist" || path.Base(folder) == "__pycache__"
}

func load(t *testing.T) *tree {
	t.Helper()
	tree, err := read()
	if err != nil {
		t.Fatalf("read the tree: %v", err)
	}
	if len(tree.product()) < 100 {
		t.Fatalf("read only %d Go files", len(tree.product()))
	}
	return tree
}

func (t *tree) filter(keep func(file string) bool) map[string]string {
	kept := make(map[string]string)
	for file, text := range t.texts {
		if keep(file) {
			kept[file] = text
		}
	}
	return kept
}

// documents returns the Markdown files.
func (t *tree) documents() map[string]string {
	return t.filter(func(file string) bool { return path.Ext(file) == ".md" })
}

// product returns the Go files that are not tests.
func (t *tree) product() map[string]string {
	return t.filter(func(file string) bool { return path.Ext(file) == ".go" && !strings.HasSuffix(file, "_test.go") })
}
