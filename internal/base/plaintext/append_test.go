package plaintext

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func acceptAll(string) error { return nil }

func writeFile(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func wantContent(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("got %q and %v, want %q", got, err, want)
	}
}

func TestAnAppendedLineIsWrittenLikeTheOthers(t *testing.T) {
	for name, test := range map[string]struct{ old, added string }{
		"empty":                  {"", "x\n"},
		"only a mark":            {"\ufeff", "x\n"},
		"complete":               {"a\n", "x\n"},
		"open last line":         {"a\nb", "\nx\n"},
		"open comment":           {"# a", "\nx\n"},
		"Windows":                {"a\r\n", "x\r\n"},
		"Windows, open":          {"a\r\nb", "\r\nx\r\n"},
		"classic Mac":            {"a\rb\r", "x\r"},
		"classic Mac, open":      {"a\rb", "\rx\r"},
		"Windows-1252":           {"# J\xf6rg", "\nx\n"},
		"UTF-16":                 {"\xff\xfea\x00\r\x00\n\x00", "x\x00\r\x00\n\x00"},
		"UTF-16 big-endian open": {"\xfe\xff\x00a", "\x00\n\x00x\x00\n"},
	} {
		t.Run(name, func(t *testing.T) {
			path := writeFile(t, test.old)
			if err := AppendLine(path, "x", 0o600, acceptAll, goOn); err != nil {
				t.Fatal(err)
			}
			wantContent(t, path, test.old+test.added)
		})
	}
}

func TestAppendingKeepsTheFileItsModeAndItsLinks(t *testing.T) {
	path := writeFile(t, "a")
	link := path + ".link"
	if err := errors.Join(os.Chmod(path, 0o640), os.Symlink(path, link)); err != nil {
		t.Fatal(err)
	}
	before, errBefore := os.Stat(path)
	errAppend := AppendLine(link, "x", 0o600, acceptAll, goOn)
	after, errAfter := os.Stat(path)
	target, errLink := os.Readlink(link)
	if err := errors.Join(errBefore, errAppend, errAfter, errLink); err != nil {
		t.Fatal(err)
	}
	if !os.SameFile(before, after) || after.Mode() != 0o640 || target != path {
		t.Errorf("the file was replaced, has the mode %v, or the link leads to %s", after.Mode(), target)
	}
	wantContent(t, path, "a\nx\n")
}

func TestAFileThatWouldNotPassStaysAsItIs(t *testing.T) {
	refuse := func(string) error { return errors.New("line 1 is wrong") }
	for old, check := range map[string]func(string) error{
		"a":                             refuse,
		"\xff\xfe\x00\x00a\x00\x00\x00": acceptAll, // UTF-32
		"\xff\xfea":                     acceptAll, // half a character
		"a\x00b\x00\n\x00":              acceptAll, // UTF-16 without a mark
	} {
		path := writeFile(t, old)
		if err := AppendLine(path, "x", 0o600, check, goOn); !errors.Is(err, ErrContent) {
			t.Errorf("%q gives %v", old, err)
		}
		wantContent(t, path, old)
	}
}

func goOn() error { return nil }
