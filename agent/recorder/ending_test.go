package recorder_test

import (
	"strings"
	"syscall"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
)

// Parts of scripts.
const (
	use    = "weights = torch.hold(300)\n"
	caught = use + "try: torch.hold(400)\nexcept RuntimeError: pass\n"
	ready  = "print('ready', flush=True)\n"
	// idle returns to Python often, which a signal just before a single long sleep would not make it do.
	idle = "while True: time.sleep(0.01)\n"
	// hang never returns from C, as in a collective whose peer has died.
	hang = "import ctypes\nlibc, mutex = ctypes.CDLL(None), ctypes.create_string_buffer(64)\n" +
		"libc.pthread_mutex_lock(mutex)\n" + ready + "libc.pthread_mutex_lock(mutex)\n"
	fullCard = use + "torch.cuda.cards[0].fresh = {}.get\n"
	child    = "import multiprocessing\ndef start(work):\n" +
		"    child = multiprocessing.get_context('fork').Process(target=work); child.start(); return child\n"
	// refused has the allocator count a refusal, and catches an error with the text that follows.
	refused = use + "torch.convolve(400)\ntry: raise torch.cuda.OutOfMemoryError(text)\nexcept RuntimeError: pass\n"
	pool    = "import multiprocessing\ndef work(mib): torch.hold(mib)\n" +
		"with multiprocessing.get_context('fork').Pool(1) as pool:\n    pool.map(work, [20])\n"
)

const (
	atCap      = "ran out of GPU memory at its cap of 500 MiB for fold, length 512, batch 1, when it needed 700 MiB"
	cardIsFull = "ran out of GPU memory because the card was full"
)

type endingCase struct {
	script string
	signal syscall.Signal
	// outcomes are those of all reports, and line is a part of the last line; empty for none.
	outcomes, line string
}

func exitCases() map[string]endingCase {
	return map[string]endingCase{
		"success":            {script: use + "print('done')", outcomes: "passed"},
		"no GPU":             {script: "sys.exit(3)"},
		"CUDA but no tensor": {script: "torch.cuda.set_device(0)"},
		"exit with 0":        {script: use + "sys.exit(0)", outcomes: "passed"},
		"exit with 7":        {script: use + "sys.exit(7)", outcomes: "failed"},
		"exit with a text":   {script: "from sys import exit\n" + use + "exit('no input')", outcomes: "failed"},
		"raised SystemExit":  {script: use + "raise SystemExit(3)", outcomes: "failed"},
		"caught exit": {outcomes: "passed",
			script: use + "try: sys.exit(2)\nexcept SystemExit as e: print(e.code)"},
		"changed exit": {outcomes: "passed",
			script: use + "try: sys.exit(2)\nexcept SystemExit as e:\n    e.code = 0\n    raise"},
		"exception":      {script: use + "1 / 0", outcomes: "failed"},
		"os._exit":       {script: use + "os._exit(0)", outcomes: "passed"},
		"os._exit fails": {script: use + "os._exit(5)", outcomes: "failed"},
		"error that a test runner kept": {outcomes: "passed",
			script: use + "def test():\n    try: 1 / 0\n    except Exception:\n" +
				"        _, sys.last_value, sys.last_traceback = sys.exc_info()\ntest()"},
		"a notebook with an earlier typo": {outcomes: "passed",
			script: use + "async def run_cell():\n    try: exec('typo')\n    except NameError:\n" +
				"        _, sys.last_value, sys.last_traceback = sys.exc_info()\n" +
				"for _ in run_cell().__await__(): pass"},
		"a worker that Ray has ended": {outcomes: "passed",
			script: use + "sys.modules['ray._private.worker'] = sys\nsys.argv = ['default_worker.py']\nsys.exit(1)"},
		"a pool's terminated worker": {outcomes: "passed",
			script: pool + "    pool.apply_async(time.sleep, [60])"},
		"a fork server's terminated worker": {outcomes: "passed",
			script: "import multiprocessing\nwith multiprocessing.get_context('forkserver').Pool(1) as pool:\n" +
				"    pool.map(exec, ['import torch; torch.hold(20)'])\n    pool.apply_async(time.sleep, [60])"},
		"forked worker": {script: use + child + "start(print).join()", outcomes: "passed"},
		"child with a GPU": {outcomes: "passed failed",
			script: child + "start(lambda: torch.hold(20)).join()\nstart(lambda: torch.hold(20) and 1 / 0).join()"},
		"visible threads": {script: use + "import threading\nprint(threading.active_count())", outcomes: "passed"},
	}
}

func refusalCases() map[string]endingCase {
	const oom = "out_of_memory"
	return map[string]endingCase{
		"uncaught":          {script: use + "torch.hold(400)", outcomes: oom, line: atCap},
		"under Slurm":       {script: use + "torch.hold(400)", outcomes: oom, line: "a longer length in --comment"},
		"caught":            {script: caught + "print('done')", outcomes: oom, line: atCap},
		"caught, then exit": {script: caught + "os._exit(4)", outcomes: oom, line: atCap},
		"before the job's own last words": {outcomes: oom, line: atCap,
			script: "import atexit\natexit.register(print, 'bye', file=sys.stderr)\n" + caught},
		"in a child": {outcomes: oom, line: atCap,
			script: child + "start(lambda: [torch.hold(300), torch.hold(400)]).join()"},
		"before a fork": {script: caught + child + "start(print).join()", outcomes: oom, line: atCap},
		"cuDNN":         {script: use + "torch.convolve(400)", outcomes: "passed", line: "made do with less"},
		"full card":     {script: fullCard + "torch.hold(100)", outcomes: "card_full", line: cardIsFull},
		"torch 2.3's text, cut off": {outcomes: oom, line: atCap,
			script: "text = 'CUDA out of memory. Tried to allocate 400.00 MiB. GPU '\n" + refused},
		"a text that cannot be read": {outcomes: oom, line: "ran out of GPU memory at its cap",
			script: "text = 'other words'\n" + refused},
		"no workspace fits": {outcomes: oom, line: "ran out of GPU memory at its cap",
			script: use + "torch.convolve(400)\nraise RuntimeError('FIND was unable to find an engine')"},
		"no room for cuBLAS": {outcomes: "card_full", line: cardIsFull,
			script: use + "raise RuntimeError('CUDA error: CUBLAS_STATUS_ALLOC_FAILED when calling cublasCreate')"},
		"the script's own limit": {outcomes: "failed", line: "at a limit that it set itself",
			script: "torch.cuda.set_per_process_memory_fraction(1 / 64)\n" + use + "torch.hold(100)"},
		"another process's error": {outcomes: "failed",
			script: use + "raise torch.cuda.OutOfMemoryError('Tried to allocate 2.00 GiB. GPU 0 has')"},
		"closed standard error": {outcomes: oom,
			script: caught + "os.close(2)\nos.dup(1)"}, // its number goes to another file of the job
		"broken pipe": {outcomes: oom,
			script: caught + "signal.signal(signal.SIGPIPE, signal.SIG_DFL)\n" +
				"r, w = os.pipe(); os.close(r); os.dup2(w, 2)"},
	}
}

func signalCases() map[string]endingCase {
	const term = syscall.SIGTERM
	const handles = "signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))\n"
	return map[string]endingCase{
		"SIGTERM":                {use + ready + idle, term, "failed", ""},
		"SIGTERM after an error": {caught + ready + idle, term, "out_of_memory", atCap},
		"SIGTERM in C":           {use + hang, term, "failed", ""},
		"SIGTERM to itself":      {use + "os.kill(os.getpid(), 15)\nprint('alive')", 0, "failed", ""},
		"an early handler":       {handles + use + ready + idle, term, "passed", ""},
		"a late handler":         {use + handles + ready + idle, term, "passed", ""},
		"ignored": {"signal.signal(15, signal.SIG_IGN)\n" + use +
			"os.kill(os.getpid(), 15)", 0, "passed", ""},
		"a handler that gives the next signal its default": {use + "stops = []\n" +
			"signal.signal(15, lambda *_: stops.append(signal.signal(15, signal.SIG_DFL)))\n" +
			ready + "while not stops: time.sleep(0.01)\ntime.sleep(0.1); print('saved')", term, "passed", ""},
		"asyncio's handler": {use + "import asyncio\nloop = asyncio.new_event_loop()\n" +
			"loop.add_signal_handler(15, loop.stop)\n" + ready +
			"loop.run_forever(); loop.close()", term, "passed", ""},
		"what the job sees": {use + "print(signal.getsignal(15), signal.set_wakeup_fd(-1), signal.signal(15, print))",
			0, "passed", ""},
		"a terminated child": {use + child + "for _ in range(20):\n" +
			"    worker = start(signal.pause); worker.terminate()\n" +
			"    worker.join(); print(worker.exitcode)", 0, "passed", ""},
		"Ctrl-C": {use + "signal.signal(2, signal.default_int_handler)\n" + ready + idle, syscall.SIGINT, "failed", ""},
	}
}

func TestWorkerFailsIfItIsTerminatedWithItsJob(t *testing.T) {
	const work = "def work():\n    signal.signal(15, signal.SIG_DFL); torch.hold(20)\n" +
		"    os.kill(os.getppid(), 15); os.kill(os.getpid(), 15)\nstart(work).join()"
	for name, handler := range map[string]string{
		"the parent ends at once": "",
		"the parent outlives it":  "signal.signal(15, print)\n",
	} {
		fleet := &inbox{}
		capped := job{python: "python3", script: handler + child + work}
		capped.underCap(t, jobreport.Fleet{Servers: []string{serve(t, fleet)}}).run(t)
		if reports, _ := fleet.taken(); len(reports) != 1 || reports[0].Outcome != jobreport.Failed {
			t.Errorf("%s: the reports are %+v", name, reports)
		}
	}
}

func TestEndings(t *testing.T) { checkEndings(t, "python3") }

// checkEndings runs each script under the hook, and under the same limit without it. Only the last line may differ.
func checkEndings(t *testing.T, python string) {
	for _, cases := range []map[string]endingCase{exitCases(), refusalCases(), signalCases()} {
		for name, c := range cases {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				c.check(t, python)
			})
		}
	}
}

func (c endingCase) check(t *testing.T, python string) {
	fleet := &inbox{}
	capped := job{python: python, script: "pass\n" + c.script, signal: c.signal}
	got := capped.underCap(t, jobreport.Fleet{Servers: []string{serve(t, fleet)}}).run(t)
	want := job{python: python, script: "torch.cuda.cards[0].cap = 500 << 20\n" + c.script, signal: c.signal}.run(t)

	own, line, _ := strings.Cut(got.stderr, "oomfleet: ")
	if c.signal == syscall.SIGINT { // the traceback names whichever line was interrupted
		own = own[strings.LastIndex(own, "\nKeyboardInterrupt")+1:]
		want.stderr = "KeyboardInterrupt\n"
	}
	if got.status != want.status || got.stdout != want.stdout || own != want.stderr {
		t.Errorf("under the hook: %+v\nwithout it: %+v", got, want)
	}
	if !strings.Contains(line, c.line) || strings.Count(line, "\n") != min(1, len(c.line)) {
		t.Errorf("the last line is %q, want %q in it", line, c.line)
	}
	reports, _ := fleet.taken()
	outcomes := lists.Map(reports, func(r jobreport.Report) string { return string(r.Outcome) })
	if strings.Join(outcomes, " ") != c.outcomes {
		t.Errorf("reports: %+v, want %q", reports, c.outcomes)
	}
}
