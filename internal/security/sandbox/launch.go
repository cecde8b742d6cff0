package sandbox

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// launch is what Launch is told of a Run.
type launch struct {
	Plan  plan
	Named []string
}

// Launch is the whole of a process that starts a command in a Kept sandbox, and supervises it. It takes a
// Run.Argument and then the command, and returns the command's exit code. If a signal ends the command, it ends this
// process too.
//
// Without a command, it only lays out the sandbox, and prints what is weaker than in a full one.
func Launch(args []string) int {
	status, err := launchAndWait(args)
	if err == nil && status.Signaled() {
		// Go would handle some signals itself, and print its own stacks.
		script := fmt.Sprintf("ulimit -c 0; kill -%d $$", status.Signal())
		err = syscall.Exec("/bin/sh", []string{"sh", "-c", script}, nil)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "sandbox:", err)
		return cannotStart
	}
	return status.ExitStatus()
}

func launchAndWait(args []string) (syscall.WaitStatus, error) {
	var told launch
	if len(args) == 0 || json.Unmarshal([]byte(args[0]), &told) != nil {
		return 0, errors.New("this internal command is started by an agent only")
	}
	p := told.Plan
	p.Folders = listWritableFolders(append([]string{helperName}, told.Named...), p.Mode)
	env := os.Environ()
	if p.IsOnRealGPU {
		p.Shared = append(p.Shared, listMPSFolders()...)
	} else {
		// Otherwise the Hugging Face libraries retry for minutes before they use their cache.
		env = append(env, "HF_HUB_OFFLINE=1")
	}

	supervisor, err := startSupervisor(p)
	if err != nil {
		return 0, err
	}
	box := &Sandbox{plan: p, supervisor: supervisor}
	cmd := &exec.Cmd{Args: args[1:], Env: env, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}
	box.Apply(cmd)
	status, err := runAndAdopt(cmd)
	weaker := box.Close()
	if err != nil {
		return 0, err
	}
	if len(args) == 1 {
		fmt.Fprint(os.Stdout, weaker)
	}
	return status, nil
}

// runAndAdopt runs a command, and becomes the parent of its orphans. The supervisor reads their memory, which Ubuntu's
// default of kernel.yama.ptrace_scope=1 allows only for descendants.
func runAndAdopt(cmd *exec.Cmd) (syscall.WaitStatus, error) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return 0, fmt.Errorf("become a subreaper: %w", err)
	}
	if err := cmd.Start(); err != nil {
		return 0, err
	}

	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, 0, nil)
		if err != nil && !errors.Is(err, syscall.EINTR) {
			return 0, fmt.Errorf("wait for the job: %w", err)
		}
		if pid == cmd.Process.Pid {
			return status, nil
		}
	}
}
