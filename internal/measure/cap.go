package measure

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"github.com/oomfleet/oomfleet/agent/child"
	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/internal/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

// RunCapped runs a job with each process's allocator capped, and records nothing. A job
// that has this process's own streams replaces this process, so that every signal and the
// exit status are its own; then RunCapped returns only an error.
func RunCapped(j Job, limit proto.Bytes) (Exit, error) {
	program, err := j.findProgram()
	if err != nil {
		return Exit{}, err
	}
	if err := j.checkPythonOptions(); err != nil {
		return Exit{}, err
	}
	hook, err := installHook()
	if err != nil {
		return Exit{}, err
	}
	env := recorder.CapEnviron(j.environ(), hook, int64(limit))
	if j.Stdin == os.Stdin && j.Stdout == os.Stdout && j.Stderr == os.Stderr {
		return Exit{}, exitcode.Usagef("start %s: %w", j.Command[0], syscall.Exec(program, j.Command, env))
	}
	return j.execute(env, "")
}

// installHook returns a folder with the hook that outlives this process: one for each
// version in the user's cache, or a temporary one where that cannot be written.
func installHook() (string, error) {
	if cache, err := os.UserCacheDir(); err == nil && !strings.Contains(cache, ":") { // which separates PYTHONPATH
		version := sha256.Sum256(fmt.Append(nil, recorder.Files()))
		folder := filepath.Join(cache, "oomfleet", fmt.Sprintf("oomfleet-hook-%x", version[:6]))
		if hasHook(folder) { // replacing it would disturb jobs that read it over NFS
			return folder, nil
		}
		if folder, err := child.InstallRecorder(folder); err == nil {
			return folder, nil
		}
	}
	folder, err := os.MkdirTemp("", "oomfleet-hook-")
	if err != nil {
		return "", fmt.Errorf("write the Python file that sets the cap: %w; set TMPDIR to a writable folder", err)
	}
	return child.InstallRecorder(folder)
}

func hasHook(folder string) bool {
	for name, want := range recorder.Files() {
		if text, err := os.ReadFile(filepath.Join(folder, name)); err != nil || string(text) != want {
			return false
		}
	}
	return true
}

// ignoresHook matches a command line of Python with an option that skips PYTHONPATH or
// sitecustomize.
var ignoresHook = regexp.MustCompile(`^python[\d.]* (?:-[bBdiOPqsuv]+ |-[WX] ?\S+ )*-[bBdiOPqsuv]*([EIS])`)

func (j Job) checkPythonOptions() error {
	if m := ignoresHook.FindStringSubmatch(filepath.Base(j.Command[0]) + " " + strings.Join(j.Command[1:], " ")); m != nil {
		return exitcode.Usagef("remove Python's option -%s: it would skip the file on PYTHONPATH that sets the cap", m[1])
	}
	return nil
}
