//go:build long

package devfleet

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/proto"
)

func oneDriver() []config.SimulatedDriver { return []config.SimulatedDriver{{Driver: RecordedDriver}} }

// replaceAgent runs one of the fleet's agents with further flags, and without its supervisor. The function ends it with a signal.
func (w *world) replaceAgent(i int, flags ...string) (end func(syscall.Signal)) {
	w.t.Helper()
	w.down(agentName(i))
	spec := w.agentSpec(i)
	cmd := exec.Command(w.program, append(slices.DeleteFunc(spec.args(""), func(arg string) bool { return arg == "--child" }), flags...)...)
	cmd.Env = append(os.Environ(), spec.env...)
	if err := cmd.Start(); err != nil {
		w.t.Fatal(err)
	}
	end = func(signal syscall.Signal) {
		if cmd.ProcessState == nil {
			cmd.Process.Signal(signal)
			cmd.Wait()
		}
	}
	w.t.Cleanup(func() {
		w.gate.open()
		end(syscall.SIGTERM)
	})
	await(w.t, "the agent is online", func() bool {
		return slices.ContainsFunc(w.knownGPUs(), func(a proto.AgentInfo) bool { return a.PID == cmd.Process.Pid })
	})
	return end
}

func (w *world) knownGPUs() []proto.AgentInfo {
	list, _ := w.client().AllAgents(w.t.Context()) // empty during an election
	return list.Agents
}

// submitJob submits ESMFold at some lengths, without check runs.
func (w *world) submitJob(name, lengths string, flags ...string) proto.MatrixID {
	w.t.Helper()
	file := filepath.Join(w.t.TempDir(), name+".yaml")
	text := fmt.Sprintf("{apiVersion: oomfleet/v1, name: %s, workload: {name: esmfold}, axes: {seq_len: %s, driver: installed}, search: {checks: 0}}", name, lengths)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		w.t.Fatal(err)
	}
	return ask[coordinator.SubmitReply](w, append([]string{"matrix", "submit", file, "--origin", "simulated"}, flags...)...).Matrix.ID
}

// want runs a command, which must end with this code and print these words.
func (w *world) want(code int, words, command string) {
	w.t.Helper()
	s := w.cli(strings.Fields(command)...)
	if s.code != code || !strings.Contains(strings.Join(strings.Fields(s.out+s.errors), " "), words) {
		w.t.Errorf("fleetctl %s: exit code %d, want %d and %q:\n%s%s", command, s.code, code, words, s.out, s.errors)
	}
}

// TestGPUCheck follows an odd GPU from its first check to its repair and its removal.
//
// Fault: the leader dies while GPUs are checked. Then: the next one goes on with the checks, and no run is made twice.
func TestGPUCheck(t *testing.T) {
	t.Parallel()
	w := start(t, Config{Coordinators: 3, Agents: 3, Secure: true, Drivers: oneDriver()})
	w.replaceAgent(0, "--host", "gpu-01")
	kill := w.replaceAgent(1, "--host", "gpu-02")
	repair := w.replaceAgent(2, "--host", "gpu-03", "--sim-odd", "context=64MiB")
	w.want(3, "submit a matrix", "agents check gpu-01 --wait")
	id := w.submitJob("first", "[64, 96, 128]")
	w.finish(id)

	w.gate.close()
	checked := make(chan said, 1)
	go func() { checked <- w.cli("agents", "check", "--all", "--wait") }()
	w.running(3)
	w.down("coordinator-" + w.leader())
	w.gate.open()
	s := <-checked
	t.Logf("exit code %d\n%s", s.code, s.out)
	page, err := os.ReadFile("../../../docs/gpus.md")
	if err != nil {
		t.Fatal(err)
	}
	_, shown, _ := strings.Cut(string(page), "$ fleetctl agents check --all --wait\n")
	if shown, _, _ = strings.Cut(shown, "```"); s.code != 3 || s.out != shown {
		t.Errorf("docs/gpus.md shows\n%s", shown)
	}
	await(t, "the odd GPU is set aside", func() bool {
		return slices.ContainsFunc(w.knownGPUs(), func(a proto.AgentInfo) bool { return a.Host == "gpu-03" && a.State == proto.AgentWaiting })
	})
	await(t, "the formula has the usual context", func() bool {
		return strings.Contains(w.cli("coefficients", "get").out, "minus 706 MiB")
	})
	w.want(0, "gpu-03: differs. Its CUDA context is 64 MiB larger", "agents list")

	for command, words := range map[string]string{
		"agents check":                             "or pass --all",
		"agents check gpu-01 --all":                "but not both",
		"agents check gpu-01 gpu-99":               `no such agent or host is known: "gpu-99"`,
		"agents check --all --timeout 0s":          "must be positive",
		"agents list gpu-99":                       "no such agent or host is online",
		"agents forget":                            "name the hosts",
		"agents forget gpu-01":                     "is online: stop its agent first",
		"agents forget gpu-99":                     "no such agent or host is known",
		"agents forget gpu-01 --offline-for 2160h": "but not both",
	} {
		w.want(2, words, command)
	}

	repair(syscall.SIGTERM)
	w.want(2, `"gpu-03" is offline`, "agents check gpu-03")
	repair = w.replaceAgent(2, "--host", "gpu-03")
	w.want(0, "1 good", "agents check gpu-03 --wait")

	repair(syscall.SIGTERM)
	kill(syscall.SIGKILL)
	await(t, "one agent has signed off, and one is missing", func() bool {
		var states []string
		for _, a := range w.knownGPUs() {
			states = append(states, fmt.Sprint(a.Host, " ", a.State, " ", a.Missing))
		}
		slices.Sort(states)
		return slices.Equal(states, []string{"gpu-01 idle false", "gpu-02 offline true", "gpu-03 offline false"})
	})
	w.want(0, "gpu-02 vanished without signing off", "agents list --all")
	w.want(0, "no GPU has been offline for that long", "agents forget --offline-for 1h")
	w.want(0, "forgot", "agents forget gpu-02 gpu-03")
	await(t, "they are gone from the list", func() bool { return len(w.knownGPUs()) == 1 })
}
