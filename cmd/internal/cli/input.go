package cli

import (
	"fmt"
	"io"
	"os"

	"github.com/oomfleet/oomfleet/internal/base/exitcode"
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

// ReadInput reads all of an Input. A file past the limit is refused before it is read.
func (a *App) ReadInput(path, what string, limit int64) (data []byte, name string, err error) {
	in, name, err := a.Input(path, what)
	if err != nil {
		return nil, name, err
	}
	defer in.Close()
	tooLarge := exitcode.Usagef("%s has more than %d MiB, the limit for %s: give a smaller file", name, limit>>20, what)
	if about, err := os.Stat(path); err == nil && path != "-" && about.Size() > limit {
		return nil, name, tooLarge
	}
	if data, err = io.ReadAll(io.LimitReader(in, limit+1)); err != nil {
		return nil, name, exitcode.Usagef("read %s: %w", what, err)
	}
	if int64(len(data)) > limit {
		return nil, name, tooLarge
	}
	return data, name, nil
}
