//go:build long

package child

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/outcome"
	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/internal/test/torchtest"
	"github.com/oomfleet/oomfleet/proto"
)

// tinyRunner is the runner with an ESMFold that a CPU folds in a second.
const tinyRunner = `import runner
runner.STEMS["esmfold_v1"] = {"hidden_size": 32, "num_hidden_layers": 1, "num_attention_heads": 2, "intermediate_size": 32}
runner.TRUNK.update(num_blocks=1, sequence_state_dim=64, pairwise_state_dim=32, structure_module={"num_blocks": 1})
runner.ESMFOLD2.update(folding_trunk_num_hidden_layers=1, pairwise_hidden_size=32, pair_transition_intermediate_size=32,
    esmc_config={"hidden_size": 64, "num_hidden_layers": 1, "num_attention_heads": 2, "intermediate_size": 32},
    structure_head={"inference_num_steps": 2, "diffusion_module": {"num_hidden_layers": 1, "hidden_size": 64}})
runner.main()`

// realJob is both a script and a module of workload functions. Each needs 60 MiB.
const realJob = `import sys, torch, cpu_as_cuda
def hold(mib): return torch.empty(mib << 20, dtype=torch.uint8, device="cuda")
def plain(run): hold(20), hold(40)
def shrinks(run):
    try: hold(60)
    except RuntimeError: hold(30)
def convolves(run): hold(20), cpu_as_cuda.card.take(40 << 20, optional=True)
def assigns(run): sys.modules["os"].environ["PYTORCH" + "_ALLOC_CONF"] = ""; hold(20)
if __name__ == "__main__": globals()[sys.argv[1]](None)
`

func TestRunnerAndRecorderOnRealTorch(t *testing.T) {
	python, dir := torchtest.Python(t), t.TempDir()
	if _, err := PythonCommand(python, dir); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "job.py"), []byte(realJob), 0o600); err != nil {
		t.Fatal(err)
	}
	tooSmall := map[string]proto.Outcome{"plain": proto.OutcomeOOMQuota, "shrinks": proto.OutcomeOOMQuota, "convolves": proto.OutcomePassRetried}
	p := newTestProber(t, "", func(cfg *Config) {
		cfg.Command, cfg.Extra = []string{python, "-c", tinyRunner}, torchtest.Env(t, dir)
		cfg.Meter, cfg.WorkDir, cfg.Commands = emptyCard{}, dir, map[string]Command{}
		for name := range tooSmall {
			cfg.Commands[name] = Command{proto.Command{"python", "job.py", name}, dir}
		}
	})
	on, err := p.Describe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var params map[string]string
	try := func(name string, kind proto.QuotaKind, mib proto.Bytes, want proto.Outcome) probe.Observation {
		t.Helper()
		task := taskOf(name)
		task.Cell.Workload.Params = params
		task.Cell.SeqLen, task.Cell.QuotaKind, task.TimeoutSeconds = 8, kind, 300
		if text, ok := on.Commands[name]; ok {
			task.Cell.Workload.Params = map[string]string{proto.ParamCommand: text}
		}
		if task.Quota = mib * proto.MiB; mib == 0 {
			task.Kind = proto.TaskRecord
		}
		seen, err := p.Run(t.Context(), task)
		if got, why := outcome.Classify(outcome.Run{Task: task, Stack: on.Stack, Evidence: seen.Evidence}); err != nil || got != want {
			t.Fatalf("%s at %d MiB: %s (%s), %v; want %s\n%s", name, mib, got, why, err, want, seen.Evidence.Traceback)
		}
		return seen
	}
	if e := try("esmfold", proto.QuotaAllocator, 0, proto.OutcomePass).Evidence; !strings.HasPrefix(e.Message, "agrees") || e.Dtypes["esm"] != "bfloat16" {
		t.Errorf("ESMFold did not fold twice alike in its types: %+v", e)
	}
	if e := try("esmfold2", proto.QuotaAllocator, 0, proto.OutcomePass).Evidence; e.Dtypes["esmc"] != "bfloat16" || e.Meters.ForwardSeconds <= 0 || e.Meters.ForwardSeconds >= e.Seconds {
		t.Errorf("ESMFold2 has the wrong type, or no forward time within its run: %+v", e)
	}
	params = map[string]string{"stem": "float16", "convert": "gpu", "recycles": "0"}
	if e := try("esmfold", proto.QuotaAllocator, 0, proto.OutcomePass).Evidence; e.Dtypes["esm"] != "float16" {
		t.Errorf("the language model was not halved: %+v", e)
	}
	params = nil
	if free := try("job:plain", proto.QuotaDevice, 1000, proto.OutcomePass).Evidence.Meters.DeviceFreeBefore; *free != 1000*proto.MiB {
		t.Errorf("the ballast left %v", *free)
	}
	uses := map[string]proto.SettingsUse{"job:plain": proto.SettingsUntouched, "job:assigns": proto.SettingsTouched}
	for name, want := range uses {
		if got := try(name, proto.QuotaAllocator, 100, proto.OutcomePass).Evidence.Meters.SettingsUse; got != want {
			t.Errorf("%s: the allocator's settings are %q, want %q", name, got, want)
		}
	}
	for _, prefix := range []string{"job:", ""} { // as a function, as a command
		if seen := try(prefix+"plain", proto.QuotaAllocator, 0, proto.OutcomePass); len(seen.Events) != 8 || *seen.Evidence.Meters.ProcessPeak != 660*proto.MiB {
			t.Errorf("%splain: %d events and a process of %v, want 8 and 660 MiB", prefix, len(seen.Events), *seen.Evidence.Meters.ProcessPeak)
		}
		for name, want := range tooSmall {
			try(prefix+name, proto.QuotaAllocator, 58, want)
		}
	}
}
