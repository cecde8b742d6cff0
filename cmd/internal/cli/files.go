package cli

import (
	"fmt"
	"io"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/base/atomicfile"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

// ToFile writes to a file that is there only if all of it is, or to stdout.
func (a *App) ToFile(name string, write func(io.Writer) error) error {
	if name == "-" {
		return write(a.Out)
	}
	created := false
	err := atomicfile.Write(name, 0o600, func(w io.Writer) error {
		created = true
		return write(w)
	})
	if !created {
		return exitcode.WrongInput(fmt.Errorf("write %s: %w", name, err))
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
	if err := atomicfile.Write(path, 0o644, write); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}
