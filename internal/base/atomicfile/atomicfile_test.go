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

func TestALinkStaysAndItsFileIsReplaced(t *testing.T) {
	t.Chdir(t.TempDir())
	err := errors.Join(os.Mkdir("disk", 0o700), os.Mkdir("links", 0o700),
		os.Symlink("../disk/file", "links/current"), os.Symlink("../unmounted/file", "links/away"))
	if err != nil {
		t.Fatal(err)
	}
	save := func(path, text string) error {
		return Write(path, 0o600, func(w io.Writer) error {
			_, err := io.WriteString(w, text)
			return err
		})
	}
	err = errors.Join(save("links/current", "first"), os.Chmod("disk/file", 0o640), save("links/current", "second"))
	if err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile("disk/file"); string(text) != "second" {
		t.Errorf("the file behind the link holds %q (%v)", text, err)
	}
	if info, err := os.Stat("disk/file"); err != nil || info.Mode().Perm() != 0o640 {
		t.Errorf("the file has not kept its mode: %v, %v", info, err)
	}
	if err := save("links/away", "lost"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a link into a missing folder gives %v", err)
	}
}
