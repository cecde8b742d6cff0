package measure

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/oomfleet/oomfleet/agent/child"
	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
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
	if cause := findLostHook(program, j.Command); cause != "" {
		fmt.Fprintf(j.Stderr, "fleetctl: warning: the job may run without its cap, because %s\n", cause)
	}
	if outer, _ := proto.ParseBytes(os.Getenv(recorder.EnvCap)); outer > 0 && outer < limit {
		fmt.Fprintf(j.Stderr, "fleetctl: warning: this raises the cap of %s that the job was started under\n", outer)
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
