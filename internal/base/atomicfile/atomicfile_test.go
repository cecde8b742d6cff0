package atomicfile

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
)

func TestPipeIsWrittenTo(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	err = Write(fmt.Sprint("/dev/fd/", w.Fd()), 0o600, func(w io.Writer) error {
		_, err := io.WriteString(w, "new")
		return err
	})
	w.Close()
	if text, _ := io.ReadAll(r); err != nil || string(text) != "new" {
		t.Errorf("got %q, %v", text, err)
	}
}

func TestFailedWriteKeepsTheOldFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "table")
	if err := WriteFile(path, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		result error
		want   string
	}{{io.ErrShortWrite, "old"}, {nil, "new"}} {
		err := Write(path, 0o600, func(w io.Writer) error {
			io.WriteString(w, "new")
			return c.result
		})
		text, _ := os.ReadFile(path)
		files, _ := os.ReadDir(dir)
		if !errors.Is(err, c.result) || string(text) != c.want || len(files) != 1 {
			t.Errorf("got %v, %q and %d files; want %v, %q and one file", err, text, len(files), c.result, c.want)
		}
	}
}
