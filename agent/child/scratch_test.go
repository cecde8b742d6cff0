package child

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/internal/test/torchtest"
	"github.com/oomfleet/oomfleet/proto"
)

// shellJob is a prober whose command "job" is a script for sh, and runs in a folder of its own.
type shellJob struct {
	*Prober
	folder string
	task   proto.Task
}

func newShellJob(t *testing.T, script string, change func(*Config), arguments ...string) shellJob {
	job := shellJob{folder: t.TempDir(), task: taskOf("job")}
	words := append(proto.Command{"sh", "-c", script}, arguments...)
	job.task.Cell.Workload = job.task.Cell.Workload.WithCommand(words.String())
	job.Prober = newTestProber(t, "", func(cfg *Config) {
		cfg.Meter = emptyCard{}
		cfg.WorkDir = t.TempDir()
		cfg.Extra = []string{"PYTHONPATH=" + torchtest.StandIn(t)}
		cfg.Commands = map[string]Command{"job": {words, job.folder}}
		var err error
		if cfg.Command, err = PythonCommand("python3", cfg.WorkDir); err != nil {
			t.Fatal(err)
		}
		change(cfg)
	})
	return job
}

func (job shellJob) mustRun(t *testing.T) probe.Observation {
	t.Helper()
	seen, err := job.Run(t.Context(), job.task)
	if err != nil {
		t.Fatal(err)
	}
	return seen
}

func TestEachRunGetsAnEmptyFolderThatIsRemovedWithoutFollowingLinks(t *testing.T) {
	const script = `[ -d {scratch} ] && [ -z "$(ls -A {scratch})" ] || exit 9; echo {scratch} >&2; mkdir -p kept; ` +
		`touch kept/mine; ln -s "$PWD/kept" {scratch}/link; mkdir {scratch}/a; touch {scratch}/a/b; ` +
		`chmod 500 {scratch}/a; kill -9 $$`
	job := newShellJob(t, script, func(*Config) {})
	for range 2 {
		seen := job.mustRun(t)
		folder := strings.TrimSpace(seen.Evidence.StderrTail)
		if _, err := os.Lstat(folder); !filepath.IsAbs(folder) || !os.IsNotExist(err) {
			t.Errorf("the folder %q after the run: %v", folder, err)
		}
	}
	if _, err := os.Stat(filepath.Join(job.folder, "kept", "mine")); err != nil {
		t.Error(err)
	}
}

func TestAnAgentRemovesTheFolderOfOneThatWasKilled(t *testing.T) {
	job := newShellJob(t, "true", func(*Config) {})
	if err := os.MkdirAll(filepath.Join(job.scratchPath(), "run-1"), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := job.Describe(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Lstat(job.scratchPath()); !os.IsNotExist(err) {
		t.Errorf("it is still there: %v", err)
	}
}

func TestAParameterNamedScratchStaysAParameter(t *testing.T) {
	job := newShellJob(t, "echo {scratch} >&2", func(*Config) {})
	job.task.Cell.Workload.Params[proto.ScratchName] = "large"
	if said := job.mustRun(t).Evidence.StderrTail; said != "large\n" {
		t.Errorf("the job got %q", said)
	}
}

func TestAShellGetsNoFolderThatItWouldSplit(t *testing.T) {
	job := newShellJob(t, "echo {scratch}/*", func(cfg *Config) { cfg.WorkDir = filepath.Join(cfg.WorkDir, "a b") })
	if _, err := job.Run(t.Context(), job.task); err == nil || !strings.Contains(err.Error(), "without spaces") {
		t.Errorf("got %v", err)
	}
}

func TestARunNamesTheVariablesThatItWasDenied(t *testing.T) {
	const script = "echo $DTYPE $HUB_TOKEN $STORE $CC $OF_THE_CELL $HOME $UNSET $MAX_NEW_TOKENS $REVISION"
	job := newShellJob(t, script, func(cfg *Config) {
		cfg.Environ = []string{
			"PATH=" + os.Getenv("PATH"), "HOME=/home", "DTYPE=float32", "HUB_TOKEN=a", "STORE=s3://me:word@host",
			"CC=cc", "OF_THE_CELL=0", "UNUSED=1", "MAX_NEW_TOKENS=64",
			"REVISION=7c1b0f4e9d2a6b8c3e5f7a9b1d3c5e7f9a1b3c5d",
		}
	})
	job.task.Cell.Env = map[string]string{"OF_THE_CELL": "1"}
	want := []proto.WithheldVariable{
		{Name: "CC", Private: true}, {Name: "DTYPE"},
		{Name: "HUB_TOKEN", Private: true, Credential: true}, {Name: "MAX_NEW_TOKENS"}, {Name: "REVISION"},
		{Name: "STORE", Private: true, Credential: true},
	}
	if got := job.mustRun(t).Evidence.Habits.Withheld; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestTheVariablesOfTheAgentsOwnSessionAreNotWithheld(t *testing.T) {
	session := []string{
		"SLURM_JOB_ID=7", "SLURM_PROCID=0", "SLURMD_NODENAME=gpu-01", "OMP_NUM_THREADS=8", "LOCAL_RANK=0",
		"MASTER_ADDR=gpu-01", "HOSTNAME=gpu-01", "TERM=xterm", "https_proxy=http://proxy:3128",
	}
	script := "echo $ENVIRONMENT"
	for _, entry := range session {
		name, _, _ := strings.Cut(entry, "=")
		script += " $" + name
	}
	for environment, want := range map[string]int{"BATCH": 0, "production": 1} {
		job := newShellJob(t, script, func(cfg *Config) {
			cfg.Environ = append([]string{"PATH=" + os.Getenv("PATH"), "ENVIRONMENT=" + environment}, session...)
		})
		if got := job.mustRun(t).Evidence.Habits.Withheld; len(got) != want {
			t.Errorf("with ENVIRONMENT=%s, got %v", environment, got)
		}
	}
}
