package agent

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/oomfleet/oomfleet/internal/base/filelock"
)

// errInUse is returned for a work folder that another agent works in.
var errInUse = errors.New("is in use by another agent")

// lockFolder keeps a second agent out of a work folder, which would deliver and
// tidy away what the first one writes, and in most cases work on its card. The
// kernel ends the lock with the process. A folder that cannot be locked (a full
// disk, some network file systems) is another error.
func lockFolder(dir string) (*filelock.Lock, error) {
	path := filepath.Join(dir, "lock")
	lock, err := filelock.Take(path, 0o600)
	if err == nil {
		return lock, nil
	}
	if errors.Is(err, filelock.ErrHeld) {
		return nil, fmt.Errorf("work folder %s %w: stop that one, or give this one a card and a --work-dir of its own", dir, errInUse)
	}
	return nil, fmt.Errorf("lock %s: %w", path, err)
}
