package quota

import (
	"fmt"
	"io"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/fit/lengthfile"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/exitcode"
)

// lengthsFile reads the lengths of a job's inputs.
func (a *app) lengthsFile(path string) (quota.Lengths, error) {
	in, name, err := a.Input(path, "the lengths")
	if err != nil {
		return nil, err
	}
	defer in.Close()
	lengths, err := scanLengths(in, a.Err)
	if err != nil {
		return nil, exitcode.Usagef("%s: %w", name, err)
	}
	return lengths, nil
}

// scanLengths reads a file of lengths, and says which column of a table it took.
func scanLengths(in io.Reader, notes io.Writer) (quota.Lengths, error) {
	file, err := lengthfile.Read(in)
	if err != nil {
		return nil, err
	}
	if file.Taken != "" {
		if err := cli.WriteNote(notes, "", "taken: "+file.Taken); err != nil {
			return nil, fmt.Errorf("say what was read: %w", err)
		}
	}
	return quota.LengthsOf(file.Lengths)
}
