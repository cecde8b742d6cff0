package devfleet

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestATemporaryFolderWithAUsersFilesIsKept(t *testing.T) {
	f := &Fleet{cfg: Config{Agents: 2}, dir: t.TempDir()}
	input := filepath.Join(f.workDir(1), "oomfleet-kept", "fold", "run-1", "one.fasta")
	if err := errors.Join(os.MkdirAll(filepath.Dir(input), 0o700), os.WriteFile(input, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := f.removeData(); err == nil || !strings.Contains(err.Error(), f.workDir(1)) {
		t.Errorf("got %v", err)
	}
	if err := errors.Join(os.Remove(input), f.removeData()); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(f.dir); !os.IsNotExist(err) {
		t.Errorf("without such files: %v", err)
	}
}
