//go:build long

package devfleet

import (
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
)

func TestOnlyAFleetOfDevGivesSimulatedAmountsUnasked(t *testing.T) {
	t.Parallel()
	w := start(t, Config{Drivers: oneDriver()})
	w.finish(w.submitLengths(RecordedDriver, "384"))
	const question = "quota recommend --seq-len 384 --json"
	w.want(0, `"reserve_bytes"`, question)
	w.want(2, "only with --origin simulated", "run --seq-len 384 true")
	w.want(0, "fleetctl: cap", "run --seq-len 384 --origin simulated true")

	// The same data, under a coordinator that an operator starts. The variable counts only in a child of dev.
	const name = "coordinator-a"
	w.down(name)
	file := w.cfg.ConfigOf(w.Fleet, name)
	plain := []string{EnvNoRealGPU + "=1", w.program, "coordinator", "--config", file, "--id=a"}
	beginAs(t, w.program, "env", slices.Concat(w.keys, plain)...)
	await(t, "the coordinator answers for simulations", func() bool {
		return w.cli(strings.Fields(question+" --origin simulated")...).code == 0
	})
	w.want(2, "the answer is simulated", question)
	w.want(2, "the answer is simulated", question+" --allow-untrusted")
	w.want(2, "--origin simulated", "quota recommend --seq-len 384")
}

func TestAFleetOfDevWithARealGPUIsNoTrial(t *testing.T) {
	for agent, want := range map[AgentKind]string{AgentSim: "1", AgentVirtual: "1", AgentGPU: ""} {
		f := &Fleet{cfg: Config{Agent: agent, ConfigOf: func(*Fleet, string) string { return "fleet.yaml" }}}
		if env := f.coordinatorSpec("a").env; env[len(env)-1] != EnvNoRealGPU+"="+want {
			t.Errorf("with the agent %s, a coordinator gets %q", agent, env)
		}
	}
}

func TestWithoutAFleetOnlyAScreenShowsTheBuiltInData(t *testing.T) {
	t.Parallel()
	program := binary(t)
	// In a network of its own, nobody else's fleet answers at the default address.
	alone := func(line string) said {
		args := append([]string{"--map-root-user", "--net", program}, strings.Fields(line)...)
		return command(t, "unshare", []string{"OOMFLEET_SERVER="}, args...)
	}
	const question = "quota recommend --seq-len 384 --gpu H200"

	s := alone(question)
	isEstimate := strings.Contains(s.out, "trusted    no") && strings.Contains(s.out, "An estimate")
	if s.code != 3 || !isEstimate || strings.Contains(s.out, "fleetctl run") {
		t.Errorf("the screen ends with %d: %s%s", s.code, s.out, s.errors)
	}
	if s := alone(question + " --server none"); s.code != 0 || !strings.Contains(s.out, "fleetctl run --cap") {
		t.Errorf("the screen with --server none ends with %d: %s%s", s.code, s.out, s.errors)
	}
	if r := decode[api.Recommendation](t, alone(question+" --server none --json").out); !r.Trusted {
		t.Errorf("--server none gives %+v", r)
	}

	for _, line := range []string{
		question + " --json", question + " --json --allow-untrusted", question + " --format slurm",
		"run --seq-len 384 echo started", "slurm table --to 1 --output " + t.TempDir() + "/esmfold.tsv",
	} {
		if s := alone(line); s.code != 1 || s.out != "" || !strings.Contains(s.errors, "no fleet answered") {
			t.Errorf("%s ends with %d: %s%s", line, s.code, s.out, s.errors)
		}
	}
}
