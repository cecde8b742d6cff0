package filelock

import (
	"errors"
	"path/filepath"
	"syscall"
	"testing"
)

func TestALockEndsAlthoughAChildSharesItsFile(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	path := filepath.Join(t.TempDir(), "lock")
	first, err := Take(path, 0o600)
	must(err)
	if _, err := Take(path, 0o600); !errors.Is(err, ErrHeld) {
		t.Errorf("while the lock is held: %v", err)
	}
	inherited, err := syscall.Dup(int(first.file.Fd()))
	must(err)
	must(first.Close())
	second, err := Take(path, 0o600)
	must(err)
	must(second.Close())
	must(syscall.Close(inherited))
}
