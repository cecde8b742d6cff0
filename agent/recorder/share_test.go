package recorder_test

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
)

// another runs a second Python that uses the GPU, with more variables, and waits for it.
const another = `import subprocess
def another(first="pass", **more):
    script = f"import torch; {first}; torch.hold(20)"
    subprocess.run([sys.executable, "-c", script], env={**os.environ, **more}, check=True)
`

// ask starts CUDA without a tensor.
const ask = "torch.cuda.current_device()"

func TestSecondProcessOnAShareIsNoticed(t *testing.T) {
	// outlives starts a worker that lives on while the next process uses the GPU.
	const outlives = child + another + `reader, writer = os.pipe()
def first():
    torch.hold(20)
    if os.fork() == 0:
        os.close(writer); os.read(reader, 1); os._exit(0)
os.waitpid(start(first).pid, 0)
another()
`
	const elsewhere = another + use + "another(CUDA_VISIBLE_DEVICES='1')"
	underSlurm := []string{jobreport.EnvShare + "=" + t.TempDir() + "%j", "SLURM_JOB_ID=7"}
	for name, c := range map[string]struct {
		script             string
		env                []string
		warnings, together int
	}{
		"at once":             {script: another + use + "another()", warnings: 1, together: 2},
		"under Slurm":         {script: elsewhere, env: underSlurm, warnings: 1, together: 2},
		"another job":         {script: another + use + "another(SLURM_JOB_ID='8')", env: underSlurm},
		"on another GPU":      {script: elsewhere},
		"with several GPUs":   {script: another + use + "another()", env: []string{"STAND_IN_CARDS=2"}},
		"one after another":   {script: another + "another(); another()\n" + use},
		"data loader workers": {script: use + child + "[worker.join() for worker in (start(int), start(int))]"},
		"a worker lives on":   {script: outlives},
		"a launcher asks":     {script: another + ask + "; another()"},
		"asks, then joins":    {script: another + use + "another('" + ask + "')", warnings: 1, together: 2},
	} {
		fleet := &inbox{}
		told := jobreport.Fleet{Servers: []string{serve(t, fleet)}}
		got := job{python: "python3", script: c.script, env: c.env}.underCap(t, told).run(t)
		reports, _ := fleet.taken()
		together := len(lists.Keep(reports, func(r jobreport.Report) bool { return r.SeveralProcesses }))
		warnings := strings.Count(got.stderr, "is not the only one of this job on the GPU")
		if got.status != "exit status 0" || warnings != c.warnings || together != c.together {
			t.Errorf("%s: got %d reports of several processes and %+v; want %d, and %d warnings",
				name, together, got, c.together, c.warnings)
		}
	}
}

func TestLastLineNamesTheAlternatives(t *testing.T) {
	got := runAs(t, jobreport.Job{Assumes: "a 16-bit model", Alternatives: "another table"}, "torch.hold(600)")
	const want = "The cap assumes a 16-bit model. If your job differs, use another table.\n"
	if !strings.HasSuffix(got.stderr, want) {
		t.Errorf("got %q, want it to end with %q", got.stderr, want)
	}
}
