package child

import (
	"fmt"
	"os/exec"
	"path/filepath"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/internal/base/atomicfile"
)

// PythonCommand writes the embedded runner into folder (which must exist) and
// returns the command that runs it with the interpreter. Its error is one
// sentence for the operator.
func PythonCommand(interpreter, folder string) ([]string, error) {
	path, err := exec.LookPath(interpreter)
	if err != nil {
		return nil, fmt.Errorf("%s not found: install it or name another interpreter with --python", interpreter)
	}
	file := filepath.Join(folder, "runner.py")
	if err := atomicfile.WriteFile(file, []byte(runner.Script()), 0o644); err != nil { // a process of an older agent may be reading it
		return nil, fmt.Errorf("write the runner: %w", err)
	}
	return []string{path, "-u", file}, nil
}
