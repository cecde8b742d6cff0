package child

import (
	"bufio"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"
)

// firstThreadEnds prints a line once its first thread has ended, and keeps running in a second one.
const firstThreadEnds = `
import ctypes, sys, threading
def stay():
    while open("/proc/self/stat").read().rsplit(")", 1)[1].split()[0] != "Z":
        pass
    print(flush=True)
    sys.stdin.read()
threading.Thread(target=stay).start()
ctypes.CDLL(None).pthread_exit(None)
`

// Such a process still holds its GPU memory, so the next run must not start beside it.
func TestAProcessLivesUntilItsLastThreadEnds(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "python3", "-c", firstThreadEnds)
	if _, err := cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Wait() }) //nolint:errcheck // it was killed
	if _, err := bufio.NewReader(stdout).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	p, err := readProcess(cmd.Process.Pid)
	if err != nil || !signalThose([]process{p}, unix.SIGKILL) {
		t.Fatalf("it counts as ended: %+v, %v", p, err)
	}
	if err := unix.Waitid(unix.P_PID, p.pid, nil, unix.WEXITED|unix.WNOWAIT, nil); err != nil {
		t.Fatal(err)
	}
	if p, err := readProcess(p.pid); err != nil || !p.zombie {
		t.Errorf("it counts as alive after it was killed: %+v, %v", p, err)
	}
}
