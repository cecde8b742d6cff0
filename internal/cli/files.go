package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/oomfleet/oomfleet/internal/config"
	"github.com/oomfleet/oomfleet/internal/exitcode"
)

// ToFile writes to a file that is there only if all of it is, or to stdout.
func (a *App) ToFile(name string, write func(io.Writer) error) error {
	if name == "-" {
		return write(a.Out)
	}
	partial := name + ".partial"
	out, err := os.OpenFile(partial, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return exitcode.WrongInput(fmt.Errorf("write %s: %w", name, err))
	}
	buffered := bufio.NewWriter(out)
	err = errors.Join(write(buffered), buffered.Flush(), out.Sync(), out.Close())
	if err == nil {
		err = os.Rename(partial, name)
	}
	if err != nil {
		os.Remove(partial)
	}
	return err
}

// ReadProtected reads the configuration of a fleet that may start.
func ReadProtected(file string) (*config.Fleet, error) {
	fleet, err := config.Read(file)
	if err == nil {
		err = fleet.Exposed()
	}
	return fleet, exitcode.WrongInput(err)
}

// ReplaceFile writes a file under another name first, so that no half of one takes
// the place of what was there.
func ReplaceFile(path string, write func(io.Writer) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), ".trace-*")
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	defer os.Remove(f.Name())
	defer f.Close()
	if err := write(f); err != nil {
		return err
	}
	if err := errors.Join(f.Chmod(0o644), f.Close(), os.Rename(f.Name(), path)); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}
