//go:build long

package schedulertest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/bundled/natsserver"
	"github.com/oomfleet/oomfleet/internal/test/torchtest"
)

const (
	nodeCards = 4
	// promisedYield is how soon an agent with --only-when-idle frees its card.
	promisedYield = 2 * time.Second
)

const holdsCardPolicy = `apiVersion: oomfleet/v1
name: nightly
workload: {command: job}
axes: {seq_len: [100, 200, 300, 400], driver: installed}
search: {checks: 0}
rollout: {on: new-stack}
`

// TestOneProcessServesAllCards runs the command of the DaemonSet on a pretend driver with four cards.
func TestOneProcessServesAllCards(t *testing.T) {
	bin := buildPrograms(t)
	t.Run("on a host", func(t *testing.T) { serveAllCards(t, newMachine(t, bin, 20000), false) })
	t.Run("in a PID namespace", func(t *testing.T) { serveAllCards(t, newMachine(t, bin, 20000), true) })
}

func serveAllCards(t *testing.T, m *machine, isContainer bool) {
	installPretendDriver(t, m)
	api := "http://127.0.0.1:" + m.port(t)
	m.env = []string{"OOMFLEET_SERVER=" + api}
	m.write(t, "fleet.yaml", fmt.Sprintf(`{apiVersion: oomfleet/v1, queue: {url: %q}, traces: {dir: %q},
  coordinators: [{id: a, raft: "127.0.0.1:%s", api: %q, data_dir: %q}]}`,
		m.queue(t, natsserver.Config{}), m.at("traces"), m.port(t), api, m.at("a")), 0o644)
	m.start(t, "fleetctl", "coordinator", "--config=fleet.yaml")
	m.await(t, "", "fleetctl", "matrix", "list")

	// The last card is lost at first. The others work, and it joins them once it is back.
	m.write(t, "driver/lost", fmt.Sprint(nodeCards), 0o644)
	m.write(t, "driver/gate", "", 0o644)
	agents, exited := startNodeAgents(t, m, isContainer)
	m.write(t, "policy.yaml", holdsCardPolicy, 0o644)
	awaitAgents(t, m, `"state": "idle"`, nodeCards-1)
	m.run(t, "fleetctl", "matrix", "submit", "policy.yaml")
	awaitCondition(t, "three runs", func() bool { return countRuns(t, m) == nodeCards-1 })
	check(t, os.Remove(m.at("driver/lost")))
	awaitCondition(t, "four runs", func() bool { return countRuns(t, m) == nodeCards })

	neighbourStopsOneRun(t, m, isContainer)
	check(t, os.Remove(m.at("driver/gate")))
	awaitSweep(t, m, "580.1")

	// The GPU Operator stops the pod, installs a driver, and lets the pod start again.
	check(t, agents.Signal(syscall.SIGTERM))
	check(t, <-exited)
	awaitAgents(t, m, `"state": "offline"`, nodeCards)
	m.write(t, "driver/newer", "1", 0o644)
	startNodeAgents(t, m, isContainer)
	awaitSweep(t, m, "580.2")
}

func neighbourStopsOneRun(t *testing.T, m *machine, isContainer bool) {
	const card = 1
	want := listRuns(t, m)
	want[card] = ""
	namespace, err := os.Stat("/proc/self/ns/pid")
	check(t, err)
	neighbour, err := os.Create(m.at(fmt.Sprint("driver/card-", card, "/neighbour")))
	check(t, err)
	defer neighbour.Close() //nolint:errcheck // the write is checked
	_, err = fmt.Fprintln(neighbour, namespace.Sys().(*syscall.Stat_t).Ino, os.Getpid(), 500)
	check(t, err)
	check(t, syscall.Flock(int(neighbour.Fd()), syscall.LOCK_EX))
	came := time.Now()
	awaitCondition(t, "the end of the neighbour's card's run", func() bool { return listRuns(t, m)[card] == "" })
	took := time.Since(came)
	t.Logf("the card was free after %v", took)
	if took > promisedYield {
		t.Errorf("that is more than %v", promisedYield)
	}
	reason := fmt.Sprint("process ", os.Getpid())
	if isContainer {
		reason = "processes that the driver does not list"
	}
	awaitAgents(t, m, reason, 1)
	if got := listRuns(t, m); got != want {
		t.Errorf("the cards' runs are %q, want %q", got, want)
	}
}

func installPretendDriver(t *testing.T, m *machine) {
	m.write(t, "driver/more_cards", fmt.Sprint(nodeCards-2), 0o644)
	for card := range nodeCards {
		check(t, os.Mkdir(m.at(fmt.Sprint("driver/card-", card)), 0o755))
	}
	source, err := filepath.Abs("../../node/testdata/driver/nvml.c")
	check(t, err)
	m.run(t, "cc", "-shared", "-fPIC", "-DTELLS_RESERVED", "-o", "driver/libnvidia-ml.so.1", source)
	job, err := os.ReadFile("testdata/holds_card.py")
	check(t, err)
	m.write(t, "job.py", string(job), 0o644)
	check(t, os.CopyFS(m.at("python/torch"), os.DirFS(filepath.Join(torchtest.StandIn(t), "torch"))))
	m.write(t, "python/transformers.py", "raise ImportError('it would not load with the stand-in for torch')\n", 0o644)
}

// startNodeAgents returns the process, and a channel that gets the error of its end.
func startNodeAgents(t *testing.T, m *machine, isContainer bool) (*os.Process, <-chan error) {
	args := []string{"fleetctl", "agent", "--config=fleet.yaml", "--work-dir=work", "--python-path=" + m.at("python"),
		"--all-cards", "--only-when-idle", "--drain-time=0s", "--resume-after=1s",
		"--command=job=python job.py {seq_len}"}
	if isContainer {
		args = append([]string{"unshare", "--mount-proc"}, args...)
	}
	c := m.command(context.Background(), t, args...)
	c.Env = append(c.Env, "LD_LIBRARY_PATH="+m.at("driver"))
	if isContainer {
		becomeFirstProcess(c)
	}
	var log strings.Builder
	c.Stderr = &log
	check(t, c.Start())
	exited := make(chan error, 1)
	go func() {
		exited <- c.Wait()
		close(exited)
	}()
	t.Cleanup(func() {
		c.Process.Kill()
		<-exited
		if t.Failed() {
			t.Log(log.String())
		}
	})
	return c.Process, exited
}

// becomeFirstProcess gives a command a PID namespace of its own.
func becomeFirstProcess(c *exec.Cmd) {
	c.SysProcAttr.Cloneflags = syscall.CLONE_NEWUSER | syscall.CLONE_NEWPID
	c.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
	c.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
}

// listRuns returns for each card the file of the run that holds its memory, or "".
func listRuns(t *testing.T, m *machine) (runs [nodeCards]string) {
	for card := range runs {
		files, err := filepath.Glob(m.at(fmt.Sprint("driver/card-", card, "/run-*")))
		check(t, err)
		for _, name := range files {
			file, err := os.Open(name)
			check(t, err)
			if syscall.Flock(int(file.Fd()), syscall.LOCK_SH|syscall.LOCK_NB) != nil {
				runs[card] = name
			}
			file.Close() //nolint:errcheck // nothing was written
		}
	}
	return runs
}

func countRuns(t *testing.T, m *machine) int {
	runs := listRuns(t, m)
	return len(slices.DeleteFunc(runs[:], func(run string) bool { return run == "" }))
}

// awaitAgents waits until the list of agents has some words so many times.
func awaitAgents(t *testing.T, m *machine, words string, count int) {
	t.Helper()
	began := time.Now()
	for tick := time.Tick(200 * time.Millisecond); ; <-tick {
		agents := m.run(t, "fleetctl", "agents", "list", "--all", "--json")
		if strings.Count(agents, words) == count {
			return
		}
		if time.Since(began) > patience {
			t.Fatalf("want %q %d times in\n%s", words, count, agents)
		}
	}
}

// awaitSweep waits until the policy's largest cell has been measured under a driver.
func awaitSweep(t *testing.T, m *machine, driver string) {
	t.Helper()
	began := time.Now()
	defer func() { t.Logf("the sweep under driver %s took %v", driver, time.Since(began)) }()
	m.await(t, `"basis": "boundary"`, "fleetctl", "quota", "recommend", "--workload=job", "--seq-len=400",
		"--driver="+driver, "--allow-untrusted", "--json")
	awaitAgents(t, m, `"state": "idle"`, nodeCards)
}

func awaitCondition(t *testing.T, what string, holds func() bool) {
	t.Helper()
	began := time.Now()
	for tick := time.Tick(20 * time.Millisecond); !holds(); <-tick {
		if time.Since(began) > patience {
			t.Fatal("waited in vain for " + what)
		}
	}
}
