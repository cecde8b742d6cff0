package runner

import (
	"strings"
	"testing"
)

// strictDriver stands in for libcuda.so.1, which only the process that has started it can use.
const strictDriver = `import ctypes, os
started_by = None
def start():
    global started_by
    started_by = started_by or os.getpid()
    if started_by != os.getpid(): raise RuntimeError("the driver was started before a fork")
    return 0
def cuInit(_): return start()
def cuDeviceGetCount(_): return 0 if started_by == os.getpid() else 3
def __getattr__(name):
    if not name.startswith("cu"): raise AttributeError(name)
    return lambda *_: 0
plain = ctypes.CDLL
ctypes.CDLL = lambda name, **options: __import__("driver") if name == "libcuda.so.1" else plain(name, **options)
def pass_by(place):
    if place == os.environ["STARTED_IN"]: start()
pass_by("python")
`

const torchOnStrictDriver = `import os, driver
from unittest.mock import MagicMock
__version__, version, default_generator, zeros = "2.11.0", MagicMock(cuda="13.0"), MagicMock(), MagicMock()
backends = None
cuda = MagicMock(init=driver.start, memory_stats=dict, get_allocator_backend=str, is_initialized=bool)
cuda.is_available = lambda: "PYTORCH_NVML_BASED_CUDA_CHECK" in os.environ or not driver.start()
cuda.get_device_properties().total_memory = 1 << 34
driver.pass_by("torch")
`

const transformersOnStrictDriver = `import os, torch, driver
__version__ = "5.0.0"
def __getattr__(name):
    if not name.startswith("EsmF"): raise AttributeError(name)
    torch.cuda.is_available()
    driver.pass_by(name)
    if os.environ["STARTED_IN"] == "a broken package": raise RuntimeError("it finds no kernels")
    return object
`

// askForTwoRuns prints what a runner says of itself, and how its runs end. The second has a ballast.
const askForTwoRuns = `import json, os, subprocess, sys
folder = os.path.dirname(sys.argv[0])
ours, theirs = os.pipe()
env = dict(os.environ, PYTHONPATH=folder, STARTED_IN=sys.argv[1], OOMFLEET_EVENTS_FD=str(theirs))
words = [sys.executable, "-B", folder + "/runner.py"]
with subprocess.Popen(words, env=env, stdin=subprocess.PIPE, pass_fds=[theirs], text=True) as runner:
    os.close(theirs)
    events = map(json.loads, open(ours))
    hello = next(events)
    print(*(hello.get(key) or "-" for key in ("torch", "transformers", "starts_cuda")), end="")
    for kind in ("allocator", "device"):
        request = dict(op="run", id=kind, workload={"name": "baseline"}, seq_len=1, batch=1, quota_kind=kind)
        print(json.dumps(request), file=runner.stdin, flush=True)
        for event in events:
            if event["ev"] == "exited": break
            if event["ev"] in ("done", "failed", "fault"): print("", event.get("message", "done"), end="")
`

func TestRunsGetTheDriverWhateverHasStartedIt(t *testing.T) {
	files := map[string]string{
		"driver.py": strictDriver, "sitecustomize.py": "import driver", "ask.py": askForTwoRuns,
		"torch.py": torchOnStrictDriver, "transformers.py": transformersOnStrictDriver,
	}
	for startedIn, hello := range map[string]string{
		"nothing":              "2.11.0 5.0.0 -",
		"EsmFold2Model":        "2.11.0 5.0.0 transformers.EsmFold2Model",
		"EsmForProteinFolding": "2.11.0 5.0.0 transformers.EsmForProteinFolding",
		"torch":                "2.11.0 5.0.0 torch",
		"python":               "2.11.0 5.0.0 torch",
		"a broken package":     "2.11.0 - -",
	} {
		t.Run(startedIn, func(t *testing.T) {
			t.Parallel()
			if got := python(t, files, startedIn); got != hello+" done done" {
				t.Errorf("%s\nwant %s, and two runs that are done", got, hello)
			}
		})
	}
}

// askForHello prints the message of a runner's first event.
const askForHello = `import json, os, subprocess, sys
folder = os.path.dirname(sys.argv[0])
ours, theirs = os.pipe()
env = dict(os.environ, PYTHONPATH=folder, OOMFLEET_EVENTS_FD=str(theirs))
subprocess.run([sys.executable, "-B", folder + "/runner.py"], env=env, stdin=subprocess.DEVNULL, pass_fds=[theirs])
os.close(theirs)
print(json.loads(open(ours).readline())["message"], end="")
`

func TestARunnerSaysWhyTorchDoesNotLoad(t *testing.T) {
	for cause, torch := range map[string]string{
		"No module named 'a_dependency'": "import a_dependency",
		// A torch that was built for another Python raises this error, which names no module.
		"Failed to load its extensions": `raise ImportError("Failed to load its extensions:\n    A long story.")`,
	} {
		got := python(t, map[string]string{"ask.py": askForHello, "torch.py": torch})

		want := " cannot import torch (" + cause + "): install it there, or name another interpreter with --python"
		if !strings.HasSuffix(got, want) {
			t.Errorf("got %q, want it to end with %q", got, want)
		}
	}
}
