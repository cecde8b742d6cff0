//go:build nightly && long

package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
	"github.com/oomfleet/oomfleet/internal/test/torchtest"
	"github.com/oomfleet/oomfleet/proto"
)

// fragmentingJob needs a cap of 664 MiB with expandable segments, and of 832 without. At its end it makes sure that it
// has a cap.
const fragmentingJob = `
import torch
kept = []
for step in range(6):
    wide = torch.ones(1024 * (step + 4), 16384, device="cuda")
    del wide
    kept.append(torch.ones(1024, 4096, device="cuda"))
try:
    torch.empty(1 << 30, dtype=torch.uint8, device="cuda")
except torch.OutOfMemoryError:
    pass
else:
    raise SystemExit("the job has no cap")
`

const habitCard = "RTX 5090"

var habitQuestion = []string{"--workload=fold", "--gpu=" + habitCard, "--driver=1"}

// A capWay returns the variables with which a job starts, or else what its user is told.
type capWay func(t *testing.T) (env []string, told string)

func capByRun(t *testing.T) ([]string, string) {
	args := append([]string{"run", "--seq-len=1024"}, habitQuestion...)
	out, errs, _ := fleetctl(t, append(args, "env")...)
	return regexp.MustCompile(`(?m)^(PYTHONPATH|PYTORCH_\w+|OOMFLEET_CAP_BYTES)=.*`).FindAllString(out, -1), errs
}

func capByFormat(format string) capWay {
	variable := regexp.MustCompile(`(?:export |name: )(PYTORCH_\w+)(?:=|[\s#]+value: ")([^"\n]*)`)
	return func(t *testing.T) (env []string, told string) {
		args := []string{"quota", "recommend", "--seq-len=1024", "--format=" + format}
		out, errs, _ := fleetctl(t, append(args, habitQuestion...)...)
		for _, found := range variable.FindAllStringSubmatch(out, -1) {
			env = append(env, found[1]+"="+found[2])
		}
		return env, out + errs
	}
}

// capBySlurmTable returns the variables that the plugin takes from a table.
func capBySlurmTable(t *testing.T) (env []string, told string) {
	folder := t.TempDir()
	args := []string{"slurm", "table", "--from=1024", "--to=1024", "--shards-per-gpu=32", "-o", folder + "/fold.tsv"}
	_, errs, _ := fleetctl(t, append(args, habitQuestion...)...)
	table, err := os.ReadFile(folder + "/fold.tsv")
	if err != nil {
		t.Fatal(err, errs)
	}
	for _, found := range regexp.MustCompile(`\tOOMFLEET_HOOK_([^\t\n]*)`).FindAllStringSubmatch(string(table), -1) {
		env = append(env, found[1])
	}
	return append(env, "PYTHONPATH="+folder+"/python"), errs
}

func capByWebhook(podsEnv string) capWay {
	variable := regexp.MustCompile(`"name":"(PYTHONPATH|PYTORCH_\w+|OOMFLEET_CAP_BYTES)","value":"([^"]*)"`)
	return func(t *testing.T) (env []string, told string) {
		volume := t.TempDir()
		hook := filepath.Join(volume, "sitecustomize.py")
		if err := os.WriteFile(hook, []byte(recorder.CapHook()), 0o600); err != nil {
			t.Fatal(err)
		}
		pod := `"oomfleet/workload": "fold", "oomfleet/seq-len": "1024", "oomfleet/gpu": "` + habitCard + `"`
		patch := startWebhookForEnv(t, "--format=kubernetes")(pod, podsEnv)
		for _, found := range variable.FindAllStringSubmatch(patch, -1) {
			env = append(env, found[1]+"="+strings.Replace(found[2], "/oomfleet-cap", volume, 1))
		}
		return env, patch
	}
}

// serveHabit answers every question as a fleet does that has swept fragmentingJob.
func serveHabit(t *testing.T, gpu virtualgpu.Card, use proto.SettingsUse) {
	r := foldAnswer()
	r.Params = map[string]string{proto.ParamCommand: "python job.py"}
	r.GPU = gpu.Name
	r.CardTotal = gpu.Total
	r.Torch = "2.16.0"
	r.SeqLen = 1024
	r.SettingsUse = use
	r.Quota = 832 * proto.MiB
	if use == proto.SettingsTouched {
		r.Quota = 672 * proto.MiB
	}
	r.Reserve = r.Quota + proto.GiB

	fleet := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if err := json.NewEncoder(w).Encode(r); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(fleet.Close)
	t.Setenv("OOMFLEET_SERVER", fleet.URL)
}

func wantNoVariable(t *testing.T, env []string, told, remedy string) {
	t.Helper()
	if env != nil || !strings.Contains(told, remedy) {
		t.Errorf("the job gets %q, and is told: %s", env, told)
	}
}

func wantCappedRun(t *testing.T, gpu *virtualgpu.GPU, python, script string, env []string) {
	t.Helper()
	job := exec.CommandContext(t.Context(), python, "-c", script)
	job.Env = gpu.Environ(append(env, "PATH="+os.Getenv("PATH"), "OMP_NUM_THREADS=1", "OOMFLEET_REPORT=0"))
	if output, err := job.CombinedOutput(); err != nil {
		t.Errorf("with %q: %v\n%s", env, err, output)
	}
}

func TestEachWayOfSettingACapWithEachHabitOfAJob(t *testing.T) {
	const head = "import os\nOLD, NEW = 'PYTORCH_CUDA_ALLOC_CONF', 'PYTORCH_ALLOC_CONF'\n" +
		"VALUE = 'expandable_segments:True'\n"
	habits := map[string]string{
		"none":                 "",
		"unless it is set":     "os.environ.setdefault(OLD, VALUE)",
		"unless either is set": "if OLD not in os.environ and NEW not in os.environ: os.environ[NEW] = VALUE",
		"always":               "os.environ[OLD] = VALUE",
		"by torch's functions": "import torch; torch._C._accelerator_setAllocatorSettings(VALUE)\n" +
			"torch.cuda.set_per_process_memory_fraction(0.9)",
	}
	ways := map[string]struct {
		setCap capWay
		// remedy is what a job with a habit is told, where only a variable could carry its cap.
		remedy string
	}{
		"run":                 {capByRun, ""},
		"slurm table":         {capBySlurmTable, ""},
		"pod with PYTHONPATH": {capByWebhook(`{"name": "PYTHONPATH"}`), ""},
		"pod without":         {capByWebhook(""), "add PYTHONPATH"},
		"format env":          {capByFormat("env"), "fleetctl run"},
		"format slurm":        {capByFormat("slurm"), "fleetctl run"},
		"format kubernetes":   {capByFormat("kubernetes"), "fleetctl run"},
		"format dra":          {capByFormat("dra"), "fleetctl run"},
	}
	python := torchtest.CUDAPython(t)
	card, err := virtualgpu.FindCard(habitCard)
	if err != nil {
		t.Fatal(err)
	}
	gpu, err := virtualgpu.Open(t.Context(), virtualgpu.Options{Card: card, Folder: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("PYTORCH_CUDA_ALLOC_CONF", "") // fleetctl run must not hand this on

	for habit, code := range habits {
		use := proto.SettingsTouched
		if code == "" {
			use = proto.SettingsUntouched
		}
		for name, way := range ways {
			t.Run(fmt.Sprint(habit, ", ", name), func(t *testing.T) {
				serveHabit(t, card, use)
				env, told := way.setCap(t)
				if use == proto.SettingsTouched && way.remedy != "" {
					wantNoVariable(t, env, told, way.remedy)
				} else {
					wantCappedRun(t, gpu, python, head+code+fragmentingJob, env)
				}
			})
		}
	}
}
