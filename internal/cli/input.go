package cli

import (
	"fmt"
	"io"
	"os"

	"github.com/oomfleet/oomfleet/internal/cli/exitcode"
)

// Input opens a file that a command is given, or stdin for "-", and says how to
// call it. A file that cannot be opened is wrong input; what names it in the
// error. The caller closes it.
func (a *App) Input(path, what string) (in io.ReadCloser, name string, err error) {
	if path == "-" {
		return io.NopCloser(a.In), "stdin", nil
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, path, exitcode.WrongInput(fmt.Errorf("open %s: %w", what, err))
	}
	return file, path, nil
}
