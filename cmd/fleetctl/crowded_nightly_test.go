//go:build nightly && long

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/torchtest"
)

// mustRun returns what a command prints.
func mustRun(t *testing.T, words ...string) string {
	t.Helper()
	output, err := exec.CommandContext(t.Context(), words[0], words[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v\n%s", words, err, output)
	}
	return strings.TrimSpace(string(output))
}

// installWheel builds the wheel, and installs it into a new environment that sees the packages of a Python. It
// returns that environment's folder of programs.
func installWheel(t *testing.T, python string) string {
	t.Helper()
	built, env := t.TempDir(), t.TempDir()
	mustRun(t, "go", "build", "-o", built, "./cmd/fleetctl", "./cmd/oomfleet-s3")
	mustRun(t, "python3", "deploy/package/wheel.py", built, built, "0.0.0", runtime.GOARCH)
	wheels, _ := filepath.Glob(built + "/*.whl")

	const findSite = "import site; print(site.getsitepackages()[0])"
	programs := filepath.Join(env, "bin")
	mustRun(t, python, "-m", "venv", "--without-pip", env)
	link := filepath.Join(mustRun(t, programs+"/python", "-c", findSite), "crowded.pth")
	text := "import site; site.addsitedir(" + strconv.Quote(mustRun(t, python, "-c", findSite)) + ")\n"
	if err := os.WriteFile(link, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	mustRun(t, append([]string{programs + "/python", "-m", "pip", "install", "-q", "--no-index"}, wheels...)...)
	return programs
}

// TestInACrowdedEnvironment does what a new user does, beside packages that start CUDA when they are imported.
func TestInACrowdedEnvironment(t *testing.T) {
	python := torchtest.Python(t, "crowded")
	t.Chdir("../..")
	checkout, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	programs := installWheel(t, python)
	binary := filepath.Join(programs, "fleetctl")
	t.Setenv("PATH", programs+":"+os.Getenv("PATH"))
	t.Setenv("PYTHONPATH", "")
	t.Setenv("OOMFLEET_SERVER", "")

	t.Run("ESMFold", func(t *testing.T) { sweepAndPullESMFold(t, binary) })
	t.Run("tutorial", func(t *testing.T) { followTutorial(t, checkout, binary) })
	t.Run("gpu-check", func(t *testing.T) {
		mustRun(t, "python3", "-B", "cmd/internal/check/gpucheck/jobs_forks.py", binary)
	})
}

func sweepAndPullESMFold(t *testing.T, binary string) {
	t.Chdir(t.TempDir())
	const matrix = "{apiVersion: oomfleet/v1, name: fold, workload: {name: esmfold}, axes: {seq_len: [64, 96]}}"
	if err := os.WriteFile("fold.yaml", []byte(matrix), 0o600); err != nil {
		t.Fatal(err)
	}
	address, output := startDev(t, binary,
		"dev", "--agent", "virtual", "--gpu", "RTX 5090", "--submit", "fold.yaml", "--data-dir", "results", "--stay")
	if !strings.Contains(output, "2 of 2 cells tested, 0 failed") {
		t.Fatal("the sweep has not tested both cells")
	}
	log, err := os.ReadFile("results/logs/agent-0.log")
	if err != nil || !strings.Contains(string(log), "an import starts CUDA") {
		t.Errorf("no package of this environment starts CUDA any more, so it shows nothing: %v\n%s", err, log)
	}

	// The client raises an error for an amount that is not trusted.
	const pull = `from oomfleet import Fleet
print(Fleet().formula("reserve", origin="simulated").bytes(seq_len=80, batch=1) >> 20)`
	t.Setenv("OOMFLEET_SERVER", address)
	said := mustRun(t, "python3", "-c", pull)
	t.Log("the reserve in MiB:", said)
	if mib, _ := strconv.Atoi(said[strings.LastIndexByte(said, '\n')+1:]); mib < 8500 || mib > 10000 {
		t.Error("ESMFold's weights and the context take about 9 GiB")
	}
}
