package measure

import (
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

const showIgnored = "exec grep SigIgn /proc/self/status"

// A shell ignores SIGINT for a job in the background, and nohup ignores SIGHUP.
func TestJobKeepsIgnoredSignals(t *testing.T) {
	if os.Getenv("BECOME_THE_JOB") != "" {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGINT, syscall.SIGTERM) // as main does
		KeepIgnoredSignals()
		job := Job{Command: []string{"sh", "-c", showIgnored}, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}
		t.Fatal(RunCapped(job, proto.GiB))
	}
	checkIgnoredSignals(t, os.Args[0], "true")
	checkIgnoredSignals(t, os.Args[0], "trap '' HUP INT")
}

// checkIgnoredSignals compares a job that a shell starts itself with one that a build of these tests starts.
func checkIgnoredSignals(t *testing.T, tests, wrapper string) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("BECOME_THE_JOB", "1")
	want, err := exec.Command("sh", "-c", wrapper+"; "+showIgnored).Output()
	if err != nil {
		t.Fatal(err)
	}
	got, err := exec.Command("sh", "-c", wrapper+`; exec "$0" -test.run=TestJobKeepsIgnoredSignals`, tests).Output()
	if err != nil || string(got) != string(want) {
		t.Errorf("after %q the job has %q, want %q (%v)", wrapper, got, want, err)
	}
}
