package measure

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestVouchNeedsALineOfCode(t *testing.T) {
	t.Chdir(t.TempDir())
	err := os.WriteFile("job.py", []byte("import torch\r\n \r\n  # a comment\nprint(1)"), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	const form = "must be FILE:LINE"
	for value, want := range map[string]string{
		"":             form,
		"7":            form,
		":7":           form,
		"job.py":       form,
		"job.py:0":     form,
		"job.py:x":     form,
		"missing.py:7": "no such file",
		".:1":          "is a directory",
		"job.py:2":     "job.py:2 is empty or a comment",
		"job.py:3":     "job.py:3 is empty or a comment",
		"job.py:5":     "job.py has 4 lines, so there is no line 5; make the dry run without it",
	} {
		_, err := parseVouched([]string{value})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q gives %v, want %q", value, err, want)
		}
	}
	path, _ := filepath.Abs("job.py")
	lines, err := parseVouched([]string{"./job.py:04", "<string>:2", "job.py:4"})
	if err != nil || !slices.Equal(lines, []string{path + ":4", "<string>:2"}) {
		t.Errorf("got %q, %v", lines, err)
	}
}
