package matrix

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
)

func TestAMatrixGoesToTheFleetAsUTF8(t *testing.T) {
	path := filepath.Join(t.TempDir(), "matrix.yaml")
	if err := os.WriteFile(path, []byte("\xff\xfea\x00:\x00 \x00\xf6\x00\n\x00"), 0o600); err != nil {
		t.Fatal(err)
	}
	a := &app{App: &cli.App{}}
	if source, err := a.readSource(path); err != nil || string(source) != "a: ö\n" {
		t.Errorf("got %q and %v", source, err)
	}
}
