package sandbox

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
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
	supervisor, err := startSupervisor(p)
	if err != nil {
		return 0, err
	}
	box := &Sandbox{plan: p, supervisor: supervisor}
	cmd := &exec.Cmd{Args: args[1:], Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}
	// Otherwise the Hugging Face libraries retry for minutes before they use their cache.
	cmd.Env = append(os.Environ(), "HF_HUB_OFFLINE=1")
	box.Apply(cmd)
	err = cmd.Run()
	weaker := box.Close()
	if cmd.ProcessState == nil {
		return 0, err
	}
	if len(args) == 1 {
		fmt.Fprint(os.Stdout, weaker)
	}
	return cmd.ProcessState.Sys().(syscall.WaitStatus), nil
}
