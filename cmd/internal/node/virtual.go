package node

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/oomfleet/oomfleet/agent/child"
	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
)

// VirtualGPUUsage is the help of --gpu, which `dev` hands on to its agents.
const VirtualGPUUsage = `model of the virtual GPU, like "RTX 5090"`

// FindVirtualCard reads the value of --gpu. option is how the command asks for a virtual
// agent, and wanted whether it did; if not, the card is zero.
func FindVirtualCard(name, option string, wanted bool) (virtualgpu.Card, error) {
	switch {
	case wanted && name == "":
		return virtualgpu.Card{}, exitcode.Usagef(`%s needs a GPU model: add --gpu, like --gpu "RTX 5090"`, option)
	case wanted:
		card, err := virtualgpu.FindCard(name)
		return card, exitcode.WrongInput(err)
	case name != "":
		return virtualgpu.Card{}, exitcode.Usagef("--gpu names the model of a virtual GPU: add %s, or leave it out", option)
	}
	return virtualgpu.Card{}, nil
}

// useVirtualGPU completes cfg for the Python runner on a virtual card of the agent's own.
// The function that it returns removes the card.
func useVirtualGPU(ctx context.Context, cfg *child.Config, f AgentOptions) (remove func(), err error) {
	if cfg.Command, err = child.PythonCommand(f.Python, f.WorkDir); err != nil {
		return nil, err
	}
	folder, err := os.MkdirTemp(f.WorkDir, "virtual-")
	if err != nil {
		return nil, fmt.Errorf("make a folder for the virtual GPU: %w", err)
	}
	remove = func() { os.RemoveAll(folder) } //nolint:errcheck // a few small files that nobody reads again
	gpu, err := virtualgpu.Open(ctx, virtualgpu.Options{Card: f.Virtual, Limited: true, Folder: folder})
	if err != nil {
		remove()
		return nil, err
	}
	own := []string{"OOMFLEET_CARD=" + gpu.UUID(0), "OOMFLEET_WORKLOADS=" + f.PythonPath, "OMP_NUM_THREADS=1", "PATH=" + os.Getenv("PATH"),
		"LD_LIBRARY_PATH=" + os.Getenv("LD_LIBRARY_PATH"), "PYTHONPATH=" + cmp.Or(f.PythonPath, os.Getenv("PYTHONPATH"))}
	cfg.Extra = append(gpu.Environ(own), "CUDA_VISIBLE_DEVICES=0")
	cfg.Meter = &virtualMeter{gpu: gpu, card: f.Virtual, uuid: virtualUUID(f.WorkDir), log: cfg.Log}
	cfg.Virtual = true
	if !f.NoSandbox {
		useSandbox(cfg, folder, gpu.Cache())
		cfg.Sandbox.MayBeUnused = len(f.Commands) == 0 && f.PythonPath == ""
	}
	return remove, nil
}

// NoSandboxUsage is the help of --no-sandbox, which `dev` hands on to its agents.
const NoSandboxUsage = "let a sweep's runs overwrite your real files, and use the network on a virtual GPU"

// useSandbox has commands and workload functions run in a sandbox, in which only the shared folders are real.
func useSandbox(cfg *child.Config, shared ...string) {
	self := cfg.Guard[0]
	cfg.Sandbox = &child.Sandbox{
		Launch:  []string{self, "internal", "sandbox"},
		Inspect: []string{self, "internal", "leftovers"},
		Shared:  shared,
	}
}

// virtualUUID names an agent's card by its host and work folder, so that it keeps its id
// over a restart and shares it with no other agent.
func virtualUUID(workDir string) string {
	host, _ := os.Hostname()           // without a name, the folder alone tells agents apart
	folder, _ := filepath.Abs(workDir) // it has been created, so it has a path
	sum := sha256.Sum256([]byte(host + "\x00" + folder))
	return fmt.Sprintf("VIRTUAL-%x", sum[:8])
}

// virtualMeter reads a virtual card as NVML reads a real one.
type virtualMeter struct {
	gpu  *virtualgpu.GPU
	card virtualgpu.Card
	uuid string
	log  *slog.Logger
	// logged is how many of the GPU's guesses are in the log.
	logged atomic.Int64
}

// Identify describes the card. It is called between runs, so it also logs what they guessed.
func (m *virtualMeter) Identify() (probe.Identity, error) {
	m.logGuesses()
	total := m.card.Total + m.card.Reserved
	return probe.Identity{GPU: m.card.Name, Driver: virtualgpu.Driver, UUID: m.uuid, Total: total}, nil
}

func (m *virtualMeter) logGuesses() {
	guesses, err := m.gpu.Guesses()
	if err != nil {
		m.log.Warn("cannot read what the virtual GPU guessed", "error", err)
		return
	}
	before := min(int(m.logged.Swap(int64(len(guesses)))), len(guesses))
	for _, guess := range guesses[before:] {
		m.log.Warn("the virtual GPU had to guess, so a real one may need another amount", "kind", guess.Kind, "what", guess.What)
	}
}

// Sample adds up what the card's processes hold.
func (m *virtualMeter) Sample() (probe.Sample, error) {
	const desktopPID = 5_000_001 // above the largest that Linux gives
	sample := probe.Sample{Total: m.card.Total, Used: m.gpu.Desktop(), WSL: m.gpu.ImitatesWSL()}
	if sample.Used > 0 && !sample.WSL {
		sample.Processes = []probe.Process{{PID: desktopPID, Used: new(sample.Used), Graphics: true}}
	}
	for pid, held := range m.gpu.Processes(0) {
		sample.Used += held
		process := probe.Process{PID: pid}
		if !sample.WSL {
			process.Used = &held
		}
		sample.Processes = append(sample.Processes, process)
	}
	sample.Used = min(sample.Used, sample.Total)
	sample.Free = max(0, sample.Total-sample.Used)
	sample.Reserved = m.card.Reserved
	sample.Total += sample.Reserved
	sample.Used += sample.Reserved
	return sample, nil
}
