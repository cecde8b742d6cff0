package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// measureScript runs `measure` on a Python program in a folder of its own. Torch is a
// stand-in with the allocator of the real one, so that no GPU is needed.
func measureScript(t *testing.T, script string, flags ...string) (code int, out, errs string) {
	t.Helper()
	return runWithScript(t, script, append(append([]string{"measure"}, flags...), "--", "python3", "train.py", "--any", "argument")...)
}

// runWithScript runs a command line in a folder that has the script as train.py.
func runWithScript(t *testing.T, script string, args ...string) (code int, out, errs string) {
	t.Helper()
	standIn, err := filepath.Abs("../../agent/recorder/testdata")
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("PYTHONPATH", standIn+":"+os.Getenv("PYTHONPATH"))
	t.Chdir(t.TempDir())
	if err := os.WriteFile("train.py", []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}
	var stdout, stderr bytes.Buffer
	code = program().Run(t.Context(), args, cli.Streams{In: strings.NewReader("typed"), Out: &stdout, Err: &stderr})
	return code, stdout.String(), stderr.String()
}

// steps is a program whose boundary is 564 MiB.
const steps = `import sys, torch
weights = torch.hold(300)
for _ in range(3):
    a = torch.hold(200); b = torch.hold(64); del a; c = torch.hold(150); d = torch.hold(49); del b, c, d
print(sys.argv[1:], sys.stdin.read())
`

// TestMeasure goes the whole way from a program to the screen.
func TestMeasure(t *testing.T) {
	code, out, errs := measureScript(t, steps, "--certify")
	if code != 0 || out != "['--any', 'argument'] typed\n" {
		t.Errorf("exit %d, the program wrote %q", code, out)
	}
	errs = regexp.MustCompile(`\d+ s, exit`).ReplaceAllString(errs, "N s, exit")
	errs = regexp.MustCompile(`(working:|fleetctl: analyzing).*\n`).ReplaceAllString(errs, "") // on a slow machine
	const want = `fleetctl: running the job under a cap of 564 MiB
fleetctl: running the job under a cap of 562 MiB
fleetctl: running the job under a cap of 570 MiB

train.py on Stand-in GPU, driver unknown: N s, exit code 0

reserve    unknown: the driver does not report how much GPU memory the process uses
cap        570 MiB for PyTorch's allocator, margin included
uncapped   nvidia-smi will show about 1252 MiB without a cap, if the CUDA context takes 688 MiB
boundary   564 MiB: the recorded run fits under this cap and any larger one
certified  yes: real runs passed under 570 MiB and 564 MiB, and ran out of memory under 562 MiB
top lines  300 MiB at train.py:2
           264 MiB at train.py:4
recording  train.memory.parquet
next       fleetctl run --cap 570MiB -- python3 train.py --any argument
settings   no other allocator setting lowers the boundary
`
	if errs != want {
		t.Errorf("got\n%s", errs)
	}
	rec, err := trace.Open("train.memory.parquet", 0)
	if err != nil || rec.Meta.Stack.Torch != "2.11.0+cu130" || rec.Meta.PeakReserved != 564*proto.MiB {
		t.Errorf("the recording: %+v, %v", rec, err)
	}
}

// TestMeasureEnds: a program may end as it likes.
func TestMeasureEnds(t *testing.T) {
	for name, c := range map[string]struct {
		script string
		flags  []string
		code   int
		errs   []string // what is on the screen
	}{
		"by an out-of-memory": {"import torch\na = torch.hold(20000)\nb = torch.hold(9000)", nil, 1,
			[]string{"OutOfMemoryError: CUDA out of memory", "boundary   at least 29000 MiB", "refused", "remedies", "measure --vary batch=", "exit code 1"}},
		"by another error": {steps + "raise KeyError('x')", nil, 1, []string{"KeyError: 'x'", "exit code 1", "at least 564 MiB", "the job failed (KeyError"}},
		"by Ctrl-C":        {"import os, signal, time\n" + steps + "os.kill(os.getpid(), signal.SIGINT); time.sleep(60)", nil, 130, []string{"KeyboardInterrupt", "exit code 130", "boundary   564 MiB"}},
		"by SIGTERM":       {"import os, signal, time\n" + steps + "os.kill(os.getpid(), signal.SIGTERM); time.sleep(60)", nil, 143, []string{"exit code 143", "boundary   564 MiB"}},
		"by os._exit":      {"import os\n" + steps + "sys.stdout.flush(); os._exit(7)", nil, 7, []string{"exit code 7", "at least 564 MiB"}},
		"by --for": {steps + "import signal, time\nsignal.signal(signal.SIGTERM, signal.SIG_DFL)\nwhile True: time.sleep(60)", []string{"--for", "4s"}, 0,
			[]string{"stopped after", "boundary   564 MiB", "what it would need later is not known"}},
		"by being killed":   {"import os\n" + steps + "os.kill(os.getpid(), 9)", nil, 137, []string{"nothing was measured: process", "left no recording"}},
		"without a history": {"import os\nos.environ['PYTORCH_CUDA_ALLOC_CONF'] = 'backend:cudaMallocAsync'\n" + steps, nil, 1, []string{"cudaMallocAsync, keeps no history"}},
		"over its budget":   {steps, []string{"--budget", "568MiB"}, 3, []string{"2 MiB over the budget"}},
		"within its budget": {steps, []string{"--budget", "570MiB"}, 0, []string{"570 MiB of 570 MiB used"}},
		"with less work":    {steps + "try: torch.hold(30000)\nexcept RuntimeError: pass", []string{"--budget", "1GiB"}, 1, []string{"budget cannot be checked"}},
		"without a GPU":     {"import torch", nil, 1, []string{"imported torch and never used a GPU"}},
		"without torch":     {"print(1)", nil, 1, []string{"no Python process of this command imported torch"}},
	} {
		t.Run(name, func(t *testing.T) {
			code, _, errs := measureScript(t, c.script, c.flags...)
			if code != c.code {
				t.Errorf("exit %d, want %d", code, c.code)
			}
			for _, want := range c.errs {
				if !strings.Contains(errs, want) {
					t.Errorf("no %q in\n%s", want, errs)
				}
			}
		})
	}
}

func TestMeasureFormat(t *testing.T) {
	code, out, errs := measureScript(t, steps, "--format", "slurm", "--no-stacks")
	if code != 0 || !strings.HasPrefix(out, "#SBATCH --gres=gpu:1") || !strings.Contains(out, "fraction:0.023193359375") || strings.Contains(errs, "top lines") {
		t.Errorf("exit %d\n%s%s", code, out, errs)
	}
}

func TestMeasurePrintsNoVariableForAJobThatSetsIt(t *testing.T) {
	const habit = "import os\nos.environ.setdefault('PYTORCH_CUDA_ALLOC_CONF', 'expandable_segments:False')\n"
	_, out, errs := measureScript(t, habit+steps, "--format", "env", "--no-stacks")
	if strings.Contains(out, "export") || !strings.Contains(errs, "start it with: fleetctl run") {
		t.Errorf("%s%s", out, errs)
	}
	if strings.Contains(errs, "--env PYTORCH") {
		t.Errorf("the job is to be started with another variable than it was measured with: %s", errs)
	}
}

// TestMeasureWrappedJob: a shell that hides the exit code does not make a pass.
func TestMeasureWrappedJob(t *testing.T) {
	_, _, errs := runWithScript(t, "import torch\na = torch.hold(300)\nraise KeyError('label')\nb = torch.hold(5000)",
		"measure", "--certify", "--", "sh", "-c", "python3 train.py 2>/dev/null; echo finished")
	if !strings.Contains(errs, "KeyError: 'label'") || !strings.Contains(errs, "at least 300 MiB") || strings.Contains(withoutTempDirs(errs), "304") || strings.Contains(errs, "passed") {
		t.Error(errs)
	}
}

// TestMeasureHabits: what scripts and their libraries do to torch changes no answer.
func TestMeasureHabits(t *testing.T) {
	t.Setenv("STAND_IN_CARDS", "2")
	code, _, errs := measureScript(t, `import importlib.util, os, sys
assert importlib.util.find_spec("torch") and sys.stdin.read() == "typed"
os.environ["PYTORCH_CUDA_ALLOC_CONF"] = "expandable_segments:False"
import torch
other = torch.hold(20, 1)
assert torch.cuda.current == 0
torch.cuda.set_per_process_memory_fraction(0.9)
torch.cuda.memory._record_memory_history(max_entries=4)
`+steps+`torch.cuda.memory._record_memory_history(enabled=None)
del weights; torch.cuda.cards[0].flush(); torch.cuda.reset_peak_memory_stats()
`, "--certify")
	if code != 0 || !strings.Contains(errs, "yes: real runs passed under 570 MiB and 564 MiB") || !strings.Contains(errs, "sets PYTORCH_CUDA_ALLOC_CONF itself") {
		t.Errorf("exit %d\n%s", code, errs)
	}
}

// TestMeasureLongRun: the beginning answers for a run with too many events, unless the
// run needed more later.
func TestMeasureLongRun(t *testing.T) {
	const long = `import glob, os, sys, time, torch
sys.modules["oomfleet_recorder"].MAX_EVENTS = 100
weights = torch.hold(300)
for _ in range(25): torch.hold(100)
while not glob.glob(os.environ["OOMFLEET_RECORD_DIR"] + "/*.pickle"): time.sleep(0.01)
for _ in range(100): torch.hold(100)
`
	for later, want := range map[string]string{"": "boundary   400 MiB", "torch.hold(200)": "500 MiB"} {
		t.Run(want, func(t *testing.T) {
			_, _, errs := measureScript(t, long+later)
			if !strings.Contains(errs, want) || strings.Contains(errs, "only the start") != (later == "") {
				t.Error(errs)
			}
		})
	}
}

// TestMeasureProcesses: each process and card has a row, workers of either kind too, and
// the document has the same.
func TestMeasureProcesses(t *testing.T) {
	t.Setenv("STAND_IN_CARDS", "2")
	code, out, errs := measureScript(t, `import multiprocessing, os, sys
def work(rank):
    os.environ["RANK"] = str(rank)
    import torch
    a = torch.hold(100 * (rank + 1), rank)
if __name__ == "__main__":
    for how in "fork", "spawn":
        p = multiprocessing.get_context(how).Process(target=work, args=(int(how == "spawn"),))
        p.start(); p.join()
    import torch
    a = torch.hold(50); b = torch.hold(60, 1)
    if os.fork() == 0: sys.exit(0)  # a data loader's worker, which uses no card
    os.wait()
    print("to stderr")
`, "--json")
	var got struct {
		Needs []struct {
			Cap    proto.Bytes `json:"allocator_cap_bytes"`
			Rank   string
			Device int
			Trace  string
		}
	}
	if err := json.Unmarshal([]byte(out), &got); err != nil || code != 0 || !strings.Contains(errs, "to stderr") || len(got.Needs) != 4 {
		t.Fatalf("exit %d, %v: %s\n%s", code, err, out, errs)
	}
	for i, want := range []struct {
		rank   string
		device int
		least  proto.Bytes
	}{{"1", 1, 200}, {"0", 0, 100}, {"", 1, 60}, {"", 0, 50}} {
		n := got.Needs[i]
		if _, err := os.Stat(n.Trace); err != nil || n.Rank != want.rank || n.Device != want.device || n.Cap < want.least*proto.MiB {
			t.Errorf("%+v, want %+v, %v", n, want, err)
		}
	}
}

// TestMeasureKeepsSitecustomize: the recorder stands in front of a user's own, and does
// not take its place.
func TestMeasureKeepsSitecustomize(t *testing.T) {
	own := t.TempDir()
	if err := os.WriteFile(filepath.Join(own, "sitecustomize.py"), []byte("import builtins\nbuiltins.mine = 'loaded'\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PYTHONPATH", own)
	code, out, errs := measureScript(t, "import sys, torch\nprint(mine, sys.modules['sitecustomize'].__file__)\na = torch.hold(50)", "--output", "mine.parquet")
	if want := "loaded " + filepath.Join(own, "sitecustomize.py") + "\n"; code != 0 || out != want || !strings.Contains(errs, "mine.parquet") {
		t.Errorf("exit %d, %q, want %q\n%s", code, out, want, errs)
	}
}

// TestMeasureRefuses: what would fail after a long run fails before it.
func TestMeasureRefuses(t *testing.T) {
	for want, args := range map[string][]string{
		"there is no program nosuch": {"nosuch"}, "must be 1s or more": {"--for", "1ms", "true"}, "must end in .parquet": {"-o", "x.csv", "true"},
		"name another place with --output": {"-o", "nosuch/x.parquet", "true"}, "requires at least 1 arg": {},
		`there is no virtual "nosuch"`: {"--no-gpu", "--gpu", "nosuch", "true"},
	} {
		var out, errs bytes.Buffer
		if code := program().Run(t.Context(), append([]string{"measure"}, args...), cli.Streams{Out: &out, Err: &errs}); code != exitcode.Usage || !strings.Contains(errs.String(), want) {
			t.Errorf("%v: exit %d, %s", args, code, errs.String())
		}
	}
}
