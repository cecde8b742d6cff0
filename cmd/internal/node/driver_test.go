//go:build long

package node

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent"
	"github.com/oomfleet/oomfleet/agent/child"
	"github.com/oomfleet/oomfleet/agent/gpu"
	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/test/memq"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/dir"
)

const (
	// machineVariable names the folder of the pretend driver in the process that uses it.
	machineVariable = "OOMFLEET_TEST_MACHINE"
	library         = "libnvidia-ml.so.580.1"
	patience        = time.Minute
)

// machine is the real agent and runner on the pretend driver and torch of testdata/driver.
type machine struct {
	*testing.T
	folder string
	queue  *memq.Queue
	tasks  int
}

// onPretendDriver runs a test in a process of its own, because a process loads NVML only once.
func onPretendDriver(t *testing.T, test func(*machine), compilerFlags ...string) {
	if folder := os.Getenv(machineVariable); folder != "" {
		m := &machine{T: t, folder: folder}
		m.set("context", "500")
		test(m)
		return
	}
	t.Parallel()
	folder := t.TempDir()
	build := exec.CommandContext(t.Context(), "cc", "-shared", "-fPIC", "-o", filepath.Join(folder, library), "testdata/driver/nvml.c")
	build.Args = append(build.Args, compilerFlags...)
	run := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	run.Env = append(os.Environ(), machineVariable+"="+folder, "LD_LIBRARY_PATH="+folder, "CUDA_VISIBLE_DEVICES=0")
	m := &machine{T: t, folder: folder}
	m.must(os.CopyFS(folder, os.DirFS("testdata/driver")))
	m.must(os.Symlink(library, filepath.Join(folder, "libnvidia-ml.so.1")))
	for _, cmd := range []*exec.Cmd{build, run} {
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
}

func (m *machine) must(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

// set changes the driver's state in one step.
func (m *machine) set(name, value string) {
	m.Helper()
	m.must(os.WriteFile(filepath.Join(m.folder, "new"), []byte(value), 0o600))
	m.must(os.Rename(filepath.Join(m.folder, "new"), filepath.Join(m.folder, name)))
}

func (m *machine) startAgent(onlyWhenIdle bool) {
	m.Helper()
	log := slog.New(slog.NewTextHandler(m.Output(), nil))
	options := AgentOptions{WorkDir: m.TempDir(), Python: "python3", PythonPath: m.folder}
	options.OnlyWhenIdle = onlyWhenIdle
	cfg, closeCard, err := proberConfig(m.Context(), &config.Fleet{}, options, log)
	m.must(err)
	prober, err := child.New(cfg)
	m.must(err)
	m.queue, err = memq.New(memq.Config{})
	m.must(err)
	traces, err := dir.New(m.TempDir())
	m.must(err)
	deps := proberDeps(prober, cfg)
	deps.Queue = m.queue.Client()
	deps.Traces = trace.NewStore(traces)
	deps.Log = log
	const soon = 50 * time.Millisecond
	service, err := agent.New(agent.Config{WorkDir: options.WorkDir, Pause: soon, LookAgain: soon, ResumeAfter: soon}, deps)
	m.must(err)
	done := make(chan error, 1)
	go func() { done <- service.Run(m.Context()) }()
	select {
	case <-service.Ready():
	case err := <-done:
		m.Fatal(err)
	}
	m.Cleanup(func() {
		defer closeCard()
		defer prober.Close()
		m.must(<-done)
	})
}

// awaitAgent returns the agent's first announcement that fits.
func (m *machine) awaitAgent(what string, fits func(proto.AgentInfo) bool) proto.AgentInfo {
	m.Helper()
	for tick, late := time.Tick(10*time.Millisecond), time.After(patience); ; {
		agents, err := m.queue.Agents(m.Context())
		m.must(err)
		if len(agents) == 1 && fits(agents[0]) {
			return agents[0]
		}
		select {
		case <-tick:
		case <-late:
			m.Fatalf("the agent does not announce %s: %+v", what, agents)
		}
	}
}

func (m *machine) awaitState(state proto.AgentState, reason string) proto.AgentInfo {
	m.Helper()
	return m.awaitAgent(string(state)+": "+reason, func(a proto.AgentInfo) bool { return a.State == state && strings.Contains(a.Reason, reason) })
}

// run has the agent run a function of jobs.py, and checks the outcome.
func (m *machine) run(job string, want proto.Outcome) proto.Result {
	m.Helper()
	m.tasks++
	cell := proto.Cell{Workload: proto.Workload{Name: "jobs:" + job}, GPU: "Pretend Card", Driver: "580.1", SeqLen: m.tasks, Batch: 1,
		Env: map[string]string{}, QuotaKind: proto.QuotaAllocator, Step: proto.DefaultStep}
	_, err := m.queue.Publish(m.Context(), []proto.Task{{ID: proto.TaskID(cell.ID()), Protocol: proto.Version, Fence: 1, Kind: proto.TaskProbe,
		Quota: proto.GiB, Origin: proto.OriginMeasured, CellID: cell.ID(), Cell: cell, TimeoutSeconds: 60}})
	m.must(err)
	ctx, cancel := context.WithTimeout(m.Context(), patience)
	defer cancel()
	report, err := m.queue.NextReport(ctx)
	m.must(err)
	m.must(report.Ack(ctx))
	result, err := report.Result()
	m.must(err)
	if result.Outcome != want {
		m.Fatalf("%s ends as %s, not %s: %s", job, result.Outcome, want, result.Why)
	}
	return result
}

func TestNVMLChoosesTheCardAsCUDADoes(t *testing.T) {
	onPretendDriver(t, func(m *machine) {
		for _, c := range []struct{ visible, order, card, state, want string }{
			{visible: "1,0", want: "GPU-a1-1234"},
			{visible: "GPU-a1-1234", want: "GPU-a1-1234"},
			{visible: "GPU-a1,GPU-a0", want: "GPU-a1-1234"},
			{visible: "1", card: "0", want: "GPU-a0-1234"},
			{visible: "GPU-a", want: "give more of it"},
			{visible: "GPU-b", want: "not found"},
			{visible: "", want: "hides all cards"},
			{visible: "-1", want: "hides all cards"},
			{visible: "2", want: "does not exist"},
			{visible: "NoDevFiles", want: "neither an index nor a UUID"},
			{visible: "MIG-a1-5678", want: "MIG devices are not supported"},
			{visible: "1", state: "mig", want: "MIG devices are not supported"},
			{visible: "1", state: "mixed", want: "unless CUDA_DEVICE_ORDER=PCI_BUS_ID"},
			{visible: "1", state: "mixed", order: "PCI_BUS_ID", want: "GPU-a1-1234"},
			{visible: "GPU-a1", state: "mixed", want: "GPU-a1-1234"},
			{visible: "1", state: "forbidden", order: "PCI_BUS_ID", want: "an earlier card does not answer"},
			{visible: "GPU-a1", state: "forbidden", want: "GPU-a1-1234"},
		} {
			m.Setenv("CUDA_VISIBLE_DEVICES", c.visible)
			m.Setenv("CUDA_DEVICE_ORDER", c.order)
			for _, state := range []string{"mig", "mixed", "forbidden"} {
				m.set(state, map[bool]string{true: "1", false: "0"}[state == c.state])
			}
			card, id, err := gpu.Open(c.card)
			got := id.UUID
			if err != nil {
				got = err.Error()
			} else {
				card.Close()
			}
			if !strings.Contains(got, c.want) {
				m.Errorf("%+v: got %s", c, got)
			}
		}
	})
}

func TestNVMLListsOnlyTheCardsThatCUDAMayUse(t *testing.T) {
	onPretendDriver(t, func(m *machine) {
		m.set("more_cards", "2")
		for visible, want := range map[string]string{
			"3, GPU-a1":  "[3 GPU-a1] <nil>",
			"1,GPU-a1,2": "[1 2] <nil>",
			"0,-1,2":     "[0] <nil>",
			"0,9,2":      `[0] CUDA_VISIBLE_DEVICES="0,9,2": card 9 does not exist`,
			"":           `[] CUDA_VISIBLE_DEVICES="": it hides all cards`,
		} {
			m.Setenv("CUDA_VISIBLE_DEVICES", visible)
			if got := fmt.Sprint(gpu.List()); !strings.HasPrefix(got, want) {
				m.Errorf("%q: got %s, want %s", visible, got, want)
			}
		}
	})
}

func TestNVMLListsProcessesUnderEachDriver(t *testing.T) {
	for _, driver := range []string{"BEFORE_535", "EARLY_535", "LATE_535"} {
		t.Run(driver, func(t *testing.T) {
			onPretendDriver(t, func(m *machine) {
				m.set("computing", "100")
				m.set("more", "99")
				card, _, err := gpu.Open("")
				m.must(err)
				defer card.Close()
				sample, err := card.Sample()
				if err != nil || len(sample.Processes) != 100 {
					m.Fatalf("%d processes, %v", len(sample.Processes), err)
				}
				for i, p := range sample.Processes {
					if p.PID != 5000001+i || p.Held() != 100*proto.MiB {
						m.Fatalf("entry %d is process %d with %v", i, p.PID, p.Held())
					}
				}
			}, "-D"+driver)
		})
	}
}

func TestNVMLAgentMeasuresItsOwnCard(t *testing.T) {
	onPretendDriver(t, func(m *machine) {
		m.Setenv("CUDA_VISIBLE_DEVICES", "1")
		m.startAgent(false)
		if a := m.awaitState(proto.AgentIdle, ""); a.Baseline != (proto.Baseline{Context: 500 * proto.MiB, Usable: 16000 * proto.MiB}) {
			m.Errorf("the baseline is %+v", a.Baseline)
		}
		m.set("context", "600")
		if got := m.run("note_card", proto.OutcomePass).Evidence.Meters.BaselineContext; got != 600*proto.MiB {
			m.Errorf("after new firmware, a result has the baseline %v", got)
		}
		if used, _ := os.ReadFile(filepath.Join(m.folder, "used_card")); string(used) != "GPU-a1-1234" {
			m.Errorf("the job ran on %q", used)
		}
	})
}

func TestNVMLCardForOneProcessGetsNoDeviceQuota(t *testing.T) {
	onPretendDriver(t, func(m *machine) {
		offersDevice := func(a proto.AgentInfo) bool { return slices.Contains(a.QuotaKinds, proto.QuotaDevice) }
		m.set("mode", "3")
		m.startAgent(false)
		m.run("note_card", proto.OutcomePass)
		if a := m.awaitState(proto.AgentIdle, ""); offersDevice(a) {
			m.Errorf("it offers %v", a.QuotaKinds)
		}
		m.set("mode", "2")
		m.awaitState(proto.AgentQuarantined, "compute mode is PROHIBITED")
		m.set("mode", "0")
		m.awaitAgent("a device quota", offersDevice)
	})
}

func TestNVMLIdleOnlyAgentStaysOffACardForOneProcess(t *testing.T) {
	onPretendDriver(t, func(m *machine) {
		m.startAgent(true)
		m.run("note_card", proto.OutcomePass)
		m.set("mode", "3")
		m.awaitAgent("the mode", func(a proto.AgentInfo) bool {
			return a.State != proto.AgentIdle && strings.Contains(a.Reason, "compute mode EXCLUSIVE_PROCESS")
		})
		m.set("mode", "0")
		m.run("note_card", proto.OutcomePass)
	})
}

func TestNVMLBaselineWaitsForANeighbour(t *testing.T) {
	onPretendDriver(t, func(m *machine) {
		m.set("computing", "1000")
		m.startAgent(false)
		if got := m.run("note_card", proto.OutcomePass).Evidence.Meters.BaselineContext; got != 0 {
			m.Errorf("it measured %v beside a job", got)
		}
		m.set("computing", "0")
		m.awaitAgent("a baseline", func(a proto.AgentInfo) bool { return a.Baseline.Context == 500*proto.MiB })
	})
}

func TestNVMLJobThatAlsoDrawsIsNoDesktop(t *testing.T) {
	onPretendDriver(t, func(m *machine) {
		m.set("computing", "100")
		m.set("drawing", "100")
		m.startAgent(true)
		if a := m.awaitState(proto.AgentWaiting, "process 5000001 holds 100"); a.Baseline != (proto.Baseline{}) {
			m.Errorf("it measured %+v beside a job", a.Baseline)
		}
		m.set("computing", "0")
		m.run("note_card", proto.OutcomePass)
	})
}

func TestNVMLReplacedLibraryCostsNoRun(t *testing.T) {
	onPretendDriver(t, func(m *machine) {
		m.startAgent(false)
		m.must(os.Remove(filepath.Join(m.folder, library)))
		m.awaitState(proto.AgentQuarantined, "reboot this machine")
	})
}

func TestNVMLMismatchFailsTheHealthCheck(t *testing.T) {
	onPretendDriver(t, func(m *machine) {
		m.startAgent(false)
		m.run("mismatch", proto.OutcomeAgentFault)
		m.awaitState(proto.AgentQuarantined, "reboot this machine")
	})
}

func TestNVMLLostCardIsNotTheJobsFault(t *testing.T) {
	onPretendDriver(t, func(m *machine) {
		m.startAgent(false)
		m.run("crash", proto.OutcomeCrash)
		m.run("lose_card", proto.OutcomeAgentFault)
		m.awaitState(proto.AgentQuarantined, "fell off the bus")
	})
}

func TestNVMLECCErrorSaysToStopTheAgent(t *testing.T) {
	onPretendDriver(t, func(m *machine) {
		m.startAgent(false)
		m.set("ecc_error", "1")
		m.run("note_card", proto.OutcomeAgentFault)
		m.awaitState(proto.AgentQuarantined, "stop the agent and reset the card")
	})
}
