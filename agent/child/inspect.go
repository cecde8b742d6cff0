package child

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/agent/internal/torchbuild"
	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/base/stall"
)

// Torch is what an interpreter's PyTorch says of itself and of the cards that it sees.
type Torch struct {
	Version string `json:"version"`
	// CUDA is empty for a build that has none.
	CUDA string `json:"cuda"`
	// Problem is torch's own reason why it finds no GPU.
	Problem string `json:"problem"`
	// Kernels are the architectures that it was built for, like sm_90 and compute_90.
	Kernels []string `json:"kernels"`
	// Capabilities has the major and minor compute capability of each card.
	Capabilities [][2]int `json:"capabilities"`
}

// InspectTorch imports torch in the environment that a runner would get from environ and extra.
func InspectTorch(ctx context.Context, interpreter string, environ, extra []string) (Torch, error) {
	folder, err := os.MkdirTemp("", "oomfleet-inspect-")
	if err != nil {
		return Torch{}, fmt.Errorf("make a folder for the runner: %w", err)
	}
	defer os.RemoveAll(folder) //nolint:errcheck // one small file
	command, err := PythonCommand(interpreter, folder)
	if err != nil {
		return Torch{}, err
	}
	python := exec.CommandContext(ctx, command[0], append(command[1:], runner.InspectOption)...)
	python.Env = runnerEnv(environ, extra)
	python.WaitDelay = time.Second
	var stdout, stderr bytes.Buffer
	python.Stdout = &stdout
	python.Stderr = &stderr
	err = runUnlessStalled(python, Timing{}.withDefaults().Hello)
	var torch Torch
	switch {
	case ctx.Err() != nil:
		return torch, context.Cause(ctx)
	case errors.Is(err, errTimeout):
		return torch, fmt.Errorf("%s was stuck while it loaded torch: check nvidia-smi and dmesg", interpreter)
	case json.Unmarshal([]byte(findLastLine(stdout.Bytes())), &torch) != nil:
		return torch, fmt.Errorf("%s cannot import torch (%s): install it there, or name another interpreter "+
			"with --python", interpreter, cmp.Or(findLastLine(stderr.Bytes()), fmt.Sprint(err)))
	}
	return torch, nil
}

// runUnlessStalled runs a command. If that stops making progress, it is killed, and the error is errTimeout.
func runUnlessStalled(command *exec.Cmd, patience time.Duration) error {
	if err := command.Start(); err != nil {
		return fmt.Errorf("start it: %w", err)
	}
	stalled, stopWatch := stall.Watch(command.Process.Pid, patience)
	defer stopWatch()
	ended := make(chan error, 1)
	go func() { ended <- command.Wait() }()
	select {
	case err := <-ended:
		return err
	case <-stalled:
		command.Process.Kill() //nolint:errcheck // it may have ended
		<-ended
		return errTimeout
	}
}

func findLastLine(output []byte) string {
	output = bytes.TrimSpace(output)
	return printable(output[bytes.LastIndexByte(output, '\n')+1:])
}

// Check returns why this torch cannot drive a card, and the remedy. device is the card's number in torch.
func (t Torch) Check(device int, card probe.Identity) error {
	switch {
	case t.CUDA == "":
		return fmt.Errorf("torch %s was built without CUDA: install a CUDA build, or name another interpreter "+
			"with --python", t.Version)
	case t.Problem != "":
		return t.explainProblem(card)
	case device < len(t.Capabilities) && !t.hasKernelsFor(t.Capabilities[device]):
		capability := t.Capabilities[device]
		return fmt.Errorf("torch %s has no kernels for the %s: install a torch that is built for sm_%d%d%s",
			t.Version, card.GPU, capability[0], capability[1], suggestRelease(capability))
	}
	return nil
}

func suggestRelease(capability [2]int) string {
	builds := torchbuild.GenerationOfCapability(capability[0], capability[1]).Needs()
	if builds == "" {
		return ""
	}
	return " (" + builds + ")"
}

func (t Torch) explainProblem(card probe.Identity) error {
	if !t.hasOldDriver(card) {
		return fmt.Errorf("torch %s finds no CUDA device, and says: %s", t.Version, t.Problem)
	}
	return fmt.Errorf("driver %s is too old for torch %s, which is built for CUDA %s: %s",
		card.Driver, t.Version, t.CUDA, torchbuild.AdviseOldDriver(card.GPU, card.Driver, t.CUDA))
}

func (t Torch) hasOldDriver(card probe.Identity) bool {
	return torchbuild.IsDriverTooOld(card.Driver, t.CUDA) || strings.Contains(t.Problem, "too old")
}

// explainFault returns the error for a fault that the runner reports. Torch's own advice on an old driver is replaced,
// since it is wrong for some cards.
func explainFault(message string, hasNoDevice bool, hello *runner.Hello, card probe.Identity) error {
	torch := Torch{Version: hello.Torch, CUDA: hello.CUDA, Problem: message}
	if card.Driver != "" && hasNoDevice && torch.hasOldDriver(card) {
		return torch.explainProblem(card)
	}
	return errors.New(message)
}

var architecture = lazyregexp.New(`^(sm|compute)_(\d+)(\d)`)

// hasKernelsFor also reports true if the architectures are not known. A kernel runs on later cards of its own major
// version, and PTX is compiled for any later card.
func (t Torch) hasKernelsFor(capability [2]int) bool {
	for _, name := range t.Kernels {
		parts := architecture().FindStringSubmatch(name)
		if parts == nil {
			return true
		}
		major, _ := strconv.Atoi(parts[2]) // both are digits
		minor, _ := strconv.Atoi(parts[3])
		runsAsItIs := major == capability[0] && minor <= capability[1]
		if runsAsItIs || (parts[1] == "compute" && major < capability[0]) {
			return true
		}
	}
	return len(t.Kernels) == 0
}
