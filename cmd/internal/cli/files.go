package cli

import (
	"fmt"
	"io"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/base/atomicfile"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

// ToFile writes to a file that is there only if all of it is, or to stdout. The caller has seen to it that
// the file may be replaced; see package outfile.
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
