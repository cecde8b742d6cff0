package measure

import (
	"path/filepath"
	"slices"
	"testing"
)

func TestVouchNeedsALineOfAnExistingFile(t *testing.T) {
	for _, value := range []string{"", "7", ":7", "vouch.go", "vouch.go:0", "vouch.go:x", "missing.py:7"} {
		_, err := parseVouched([]string{value})
		if err == nil {
			t.Errorf("%q was accepted", value)
		}
	}
	path, _ := filepath.Abs("vouch.go")
	lines, err := parseVouched([]string{"./vouch.go:07", "<string>:2"})
	if err != nil || !slices.Equal(lines, []string{path + ":7", "<string>:2"}) {
		t.Errorf("got %q, %v", lines, err)
	}
}
