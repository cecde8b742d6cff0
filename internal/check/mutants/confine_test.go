//go:build long

package mutants

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// confinerName is the first argument with which this program confines a command.
	confinerName = "confiner"
	// maxMemory ends a faulty loop that allocates, before it harms other processes.
	maxMemory = 4 << 30
)

// The outcomes of a confined command, which are also the confiner's exit codes. Go exits with 1 or 2 on a crash.
const (
	passed    = 0
	failed    = 10
	undecided = 11
)

// confinement is a command and its limits. It does not use package sandbox, which is under test.
type confinement struct {
	Command []string
	// Folder is where the command starts.
	Folder string
	// Visible are folders that stay readable even if they lie in a temporary folder.
	Visible       []string
	ProcessorTime time.Duration
}

type result struct {
	outcome       int
	output        []byte
	processorTime time.Duration
}

// runConfined runs a command in new namespaces. All its processes end with it.
func runConfined(c confinement) (result, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second+5*c.ProcessorTime)
	defer cancel()
	text, _ := json.Marshal(c) // strings and numbers always encode
	cmd := exec.CommandContext(ctx, "/proc/self/exe", string(text))
	cmd.Args[0] = confinerName
	cmd.SysProcAttr = newNamespaces(unix.CLONE_NEWPID | unix.CLONE_NEWNET | unix.CLONE_NEWIPC | unix.CLONE_NEWUTS)
	output, err := cmd.CombinedOutput()
	switch code := cmd.ProcessState.ExitCode(); {
	case ctx.Err() != nil:
		return result{outcome: undecided, output: output}, nil
	case code == passed || code == failed || code == undecided:
		return result{code, output, cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()}, nil
	}
	return result{}, fmt.Errorf("confine the tests in user namespaces: %w\n%s", err, output)
}

func newNamespaces(further uintptr) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWUSER | unix.CLONE_NEWNS | further,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}}, GidMappings: []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}}}
}

// confine is the first process in the new namespaces. It returns the command's outcome.
func confine(args []string) int {
	var c confinement
	if err := json.Unmarshal([]byte(args[0]), &c); err != nil {
		panic(err)
	}
	seconds := uint64(c.ProcessorTime/time.Second) + 1
	if err := errors.Join(c.mountFolders(), startLoopback(), unix.Setrlimit(unix.RLIMIT_CPU, &unix.Rlimit{Cur: seconds, Max: seconds}),
		unix.Setrlimit(unix.RLIMIT_DATA, &unix.Rlimit{Cur: maxMemory, Max: maxMemory})); err != nil {
		panic(err)
	}
	cmd := exec.Command(c.Command[0], c.Command[1:]...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = c.Folder, os.Stdout, os.Stderr
	cmd.Env = append(cmd.Environ(), "TMPDIR=/tmp", "GOTMPDIR=")
	// In a further user namespace, the kernel does not let the command make the mounts writable again.
	cmd.SysProcAttr = newNamespaces(0)
	err := cmd.Run()
	switch state := cmd.ProcessState; {
	case state == nil:
		panic(err)
	case state.Success():
		return passed
	case state.Exited() || state.UserTime()+state.SystemTime() > c.ProcessorTime*9/10:
		return failed
	}
	return undecided
}

// mountFolders makes every file read-only, and replaces the temporary folders with empty ones.
func (c confinement) mountFolders() error {
	err := unix.MountSetattr(unix.AT_FDCWD, "/", unix.AT_RECURSIVE, &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY, Propagation: unix.MS_PRIVATE})
	sources := map[string]string{}
	for _, folder := range c.Visible {
		fd, notOpened := unix.Open(folder, unix.O_PATH|unix.O_CLOEXEC, 0)
		sources[folder], err = fmt.Sprint("/proc/self/fd/", fd), errors.Join(err, notOpened)
	}
	for _, folder := range []string{"/tmp", "/var/tmp", "/dev/shm"} {
		err = errors.Join(err, unix.Mount("tmpfs", folder, "tmpfs", 0, "size=1g"))
	}
	for folder, source := range sources {
		err = errors.Join(err, os.MkdirAll(folder, 0o700), unix.Mount(source, folder, "", unix.MS_BIND|unix.MS_REC, ""))
	}
	return errors.Join(err, unix.Mount("proc", "/proc", "proc", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""))
}

func startLoopback() error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	request, _ := unix.NewIfreq("lo") // only a long name fails
	request.SetUint16(unix.IFF_UP | unix.IFF_LOOPBACK | unix.IFF_RUNNING)
	return errors.Join(err, unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, request))
}

func TestConfinedCommandsChangeNoFileAndEnd(t *testing.T) {
	visible, hidden := t.TempDir(), t.TempDir()
	for script, want := range map[string]int{
		`mkdir -p "$1" && echo rubbish >"$1/file"`:            passed,
		`echo rubbish >file`:                                  failed,
		`mount -o remount,bind,rw "$PWD"; echo rubbish >file`: failed,
		`test -w / || test -w "$HOME"`:                        failed,
		`while :; do :; done`:                                 failed,
		`kill -9 $$`:                                          undecided,
	} {
		r, err := runConfined(confinement{[]string{"sh", "-c", script, "sh", hidden}, visible, []string{visible}, time.Second / 2})
		if err != nil || r.outcome != want {
			t.Errorf("%s: outcome %d, want %d: %v\n%s", script, r.outcome, want, err, r.output)
		}
		for _, folder := range []string{visible, hidden} {
			if entries, err := os.ReadDir(folder); len(entries) > 0 || err != nil {
				t.Fatalf("%s: %s holds %v: %v", script, folder, entries, err)
			}
		}
	}
}
