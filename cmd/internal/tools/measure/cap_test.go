package measure

import (
	"errors"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// TestJobReplacesTheProcess: Slurm warns a job by SIGUSR1, and reads how it ended. The
// cache cannot be written here, as in many containers.
func TestJobReplacesTheProcess(t *testing.T) {
	if os.Getenv("BECOME_THE_JOB") != "" {
		t.Fatal(RunCapped(Job{Command: []string{"sh", "-c", "printf $$; kill -USR1 $$"}, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}, proto.GiB))
	}
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), "BECOME_THE_JOB=1", "XDG_CACHE_HOME=/dev/null", "TMPDIR="+t.TempDir())
	out, err := cmd.Output()
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok || exit.Sys().(syscall.WaitStatus).Signal() != syscall.SIGUSR1 || string(out) != strconv.Itoa(exit.Pid()) {
		t.Errorf("%s, %v", out, err)
	}
}
