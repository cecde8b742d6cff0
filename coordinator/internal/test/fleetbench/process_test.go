//go:build long

package fleetbench

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/freeport"
)

// start runs a server of fleetctl until the benchmark ends, and returns the line by
// which it says that it is ready.
func start(b *testing.B, program string, args ...string) (pid int, ready string) {
	log, err := os.Create(filepath.Join(b.TempDir(), "log"))
	must(b, err)
	defer log.Close()
	cmd := exec.Command(program, args...)
	cmd.Stderr = log
	_, err = cmd.StdinPipe() // it ends with this pipe, however this process does
	must(b, err)
	out, err := cmd.StdoutPipe()
	must(b, err)
	must(b, cmd.Start())
	b.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		if text, err := os.ReadFile(log.Name()); err == nil && b.Failed() {
			b.Logf("%v: %s", args, text[max(0, len(text)-2000):])
		}
	})
	ready, err = bufio.NewReader(out).ReadString('\n')
	must(b, err)
	return cmd.Process.Pid, strings.TrimSpace(ready)
}

func startQueue(b *testing.B, program string) (pid int, url string) {
	return start(b, program, "internal", "nats", "--dir", b.TempDir())
}

func freeAddress(b *testing.B) string {
	address, err := freeport.Address()
	must(b, err)
	return address
}

// processorTime is utime and stime of proc_pid_stat(5), which count hundredths of a second.
func processorTime(b *testing.B, pid int) time.Duration {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	must(b, err)
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	var user, system int64
	_, err = fmt.Sscan(fields[11]+" "+fields[12], &user, &system)
	must(b, err)
	return time.Duration(user+system) * 10 * time.Millisecond
}

// peakMiB is the most that was resident; 0 where the kernel does not say.
func peakMiB(b *testing.B, pid int) int {
	kib := 0
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	must(b, err)
	if _, rest, found := strings.Cut(string(text), "VmHWM:"); found {
		_, err = fmt.Sscan(rest, &kib)
		must(b, err)
	}
	return kib >> 10
}
