package secret

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
)

// File follows the secret in a file, so that it can be replaced without a restart. It is safe for concurrent use.
type File struct {
	// path is empty for a pipe, which gives its content only once.
	path string
	log  *slog.Logger

	mu        sync.Mutex // guards the rest
	inUse     Text
	isFailing bool
}

// Watch reads a secret as ReadFile does. log is told of each replacement, and once of a failure. It may be nil.
func Watch(path string, log *slog.Logger) (*File, error) {
	text, err := ReadFile(path)
	if err != nil {
		return nil, err
	}
	f := &File{inUse: text, log: cmp.Or(log, slog.New(slog.DiscardHandler))}
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return f, nil
	}
	f.path, err = filepath.Abs(path)
	if err != nil {
		return nil, fmt.Errorf("read the secret: %w", err)
	}
	return f, nil
}

// Current returns what the file holds now. While ReadFile refuses the file, it returns the previous secret.
func (f *File) Current() Text {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.path == "" {
		return f.inUse
	}
	text, err := ReadFile(f.path)
	switch {
	case err != nil && !f.isFailing:
		f.log.Error("cannot use the new file; still using the previous secret", "error", err)
	case err == nil && text != f.inUse:
		f.log.Info("secret reloaded", "file", f.path)
		f.inUse = text
	}
	f.isFailing = err != nil
	return f.inUse
}
