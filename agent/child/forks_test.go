package child

import (
	"archive/zip"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/internal/test/torchtest"
	"github.com/oomfleet/oomfleet/proto"
)

// forkLibrary is an installed package that knows whether it was imported before a fork.
const forkLibrary = `import os, subprocess, tempfile  # torch imports these too, as the runner does
IMPORTED_BY = os.getpid()
SETTING = os.environ.get("SETTING")
def how(): return "fresh" if os.getpid() == IMPORTED_BY else "forked"
`

// forkScript says how it ran, and needs as many MiB as its length.
const forkScript = `import os, sys, torch, library
length = int(sys.argv[1])
print(library.how(), end="", file=sys.stderr)
held = torch.hold(length)
`

const growsWithEachRun = `with open("runs.log", "a") as log:
    log.write("x")
    torch.hold(10 * log.tell())
`

// forkJob is a job whose torch and library are installed.
type forkJob struct {
	*Prober
	t            *testing.T
	folder, site string
	env          map[string]string
	fence        proto.Fence
	span         proto.Domain
	isShared     bool
}

func newForkJob(t *testing.T, command string, files map[string]string, changes ...func(*Config)) forkJob {
	t.Helper()
	job := forkJob{t: t, folder: t.TempDir(), site: filepath.Join(t.TempDir(), "site-packages")}
	if err := os.CopyFS(filepath.Join(job.site, "torch"), os.DirFS(torchtest.StandIn(t)+"/torch")); err != nil {
		t.Fatal(err)
	}
	writeFiles(t, job.site, map[string]string{
		"library.py": forkLibrary, "library-1.dist-info/RECORD": "library.py,sha256=first,1\n",
	})
	writeFiles(t, job.folder, files)
	job.Prober = newTestProber(t, "", func(cfg *Config) {
		cfg.Meter, cfg.WorkDir = emptyCard{}, t.TempDir()
		cfg.Commands = map[string]Command{"job": {strings.Fields(command), job.folder}}
		cfg.Extra = []string{"PYTHONPATH=" + job.site, "PYTHONDONTWRITEBYTECODE=1"}
		var err error
		if cfg.Command, err = PythonCommand("python3", cfg.WorkDir); err != nil {
			t.Fatal(err)
		}
		for _, change := range changes {
			change(cfg)
		}
	})
	if _, err := job.Describe(t.Context()); err != nil {
		t.Fatal(err)
	}
	return job
}

func newForkScript(t *testing.T, script string, changes ...func(*Config)) forkJob {
	t.Helper()
	return newForkJob(t, "python job.py {seq_len}", map[string]string{"job.py": script}, changes...)
}

// run makes a recording, or a probe if there is a quota.
func (job forkJob) run(length int, quota proto.Bytes) probe.Observation {
	job.t.Helper()
	task := taskOf("job")
	task.Cell.Workload.Params = map[string]string{proto.ParamCommand: job.cfg.Commands["job"].Words.String()}
	task.Cell.SeqLen, task.Cell.Env, task.Quota = length, job.env, quota
	task.Fence += job.fence
	task.Span, task.IsShared = job.span, job.isShared
	if quota == 0 {
		task.Kind = proto.TaskRecord
	}
	seen, err := job.Run(job.t.Context(), task)
	if err != nil {
		job.t.Fatal(err)
	}
	return seen
}

// expect records a length, and fails unless the job passes and says something.
func (job forkJob) expect(length int, said string) probe.Observation {
	job.t.Helper()
	seen := job.run(length, 0)
	if e := seen.Evidence; e.StderrTail != said || e.Phase != "done" {
		job.t.Fatalf("at length %d the job says %q in phase %q, want %q; %s %s",
			length, e.StderrTail, e.Phase, said, e.Message, e.FreshBecause)
	}
	return seen
}

// recordEnds makes the two fresh runs with which a sweep begins.
func (job forkJob) recordEnds() {
	job.t.Helper()
	job.run(20, 0)
	job.run(80, 0)
}

// inBothPlaces runs a test on the real files, and in a sandbox.
func inBothPlaces(t *testing.T, test func(*testing.T, func(*Config))) {
	t.Run("real files", func(t *testing.T) { t.Parallel(); test(t, func(*Config) {}) })
	t.Run("sandbox", func(t *testing.T) { t.Parallel(); test(t, inSandbox) })
}

func TestSizesBetweenTwoComparedRunsAreForked(t *testing.T) {
	t.Parallel()
	inBothPlaces(t, func(t *testing.T, place func(*Config)) {
		job := newForkScript(t, forkScript, place)
		fresh := job.expect(20, "fresh")
		job.expect(80, "fresh")
		forked := job.expect(40, "forked")
		if e := forked.Evidence; e.Runs != 3 || e.FreshBecause != "" || *e.Meters.PeakAllocated != 40*proto.MiB {
			t.Errorf("the first fork must come with one at each end: %+v", e)
		}
		if a, b := fresh.Evidence.Manifest.Parts, forked.Evidence.Manifest.Parts; !maps.Equal(a, b) {
			t.Errorf("a fresh run has used %v, and a fork %v", a, b)
		}
		if runs := job.expect(60, "forked").Evidence.Runs; runs != 1 {
			t.Errorf("a later fork takes %d runs", runs)
		}
		refused := job.run(60, 30*proto.MiB).Evidence
		isOOM := refused.Exception == "OutOfMemoryError" && *refused.ExitCode == 1
		if !isOOM || !strings.HasPrefix(refused.StderrTail, "forked") {
			t.Errorf("a fork under a low cap: %+v", refused)
		}
		job.expect(100, "fresh")
		if runs := job.expect(100, "forked").Evidence.Runs; runs != 1 {
			t.Errorf("a repeated recording is its own comparison, but took %d runs", runs)
		}
		job.expect(90, "forked")

		job.env = map[string]string{"PYTORCH_CUDA_ALLOC_CONF": "max_split_size_mb:64"}
		job.expect(40, "fresh")
		if e := job.run(60, proto.GiB).Evidence; e.StderrTail != "forked" || e.Runs != 5 {
			t.Errorf("a probe with other settings must first compare both ends with those: %+v", e)
		}
	})
}

// spanOfEnds is that of recordEnds.
func spanOfEnds() proto.Domain {
	batch := taskOf("job").Cell.Batch
	return proto.Domain{SeqLen: proto.Range{20, 80}, Batch: proto.Range{batch, batch}}
}

func TestAnAgentRecordsTheEndsThatItLacks(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		fresh []int
		runs  int
	}{{[]int{20}, 4}, {[]int{50}, 5}, {[]int{20, 80}, 3}} {
		job := newForkScript(t, forkScript)
		job.span = spanOfEnds()
		for _, length := range c.fresh {
			if runs := job.expect(length, "fresh").Evidence.Runs; runs != 1 {
				t.Errorf("the fresh recording of length %d takes %d runs", length, runs)
			}
		}
		if runs := job.expect(40, "forked").Evidence.Runs; runs != c.runs {
			t.Errorf("after the lengths %v, the first fork takes %d runs, want %d", c.fresh, runs, c.runs)
		}
		if runs := job.expect(70, "forked").Evidence.Runs; runs != 1 {
			t.Errorf("after the lengths %v, the second fork takes %d runs", c.fresh, runs)
		}
	}
}

func TestARepeatInASandboxCostsNoSecondWarmInterpreter(t *testing.T) {
	t.Parallel()
	job := newForkScript(t, forkScript, inSandbox)
	job.span = spanOfEnds()
	job.expect(20, "fresh")
	job.expect(20, "forked")
	first := job.warm["job"]
	job.expect(80, "forked")
	job.expect(40, "forked")
	if job.warm["job"] != first || job.runs != 5 {
		t.Errorf("the warm interpreter was started again, or it took %d runs", job.runs)
	}
}

func TestAForkRunsItsCommandAsPythonWould(t *testing.T) {
	t.Parallel()
	const report = forkScript + `import own
facts = [__name__, sys.argv[0], sys.path[0], globals().get("__file__"), os.getcwd(), sys.flags.optimize]
facts.append(sorted(os.environ))
print("", own.LENGTH, facts, sys.orig_argv[1:-1], end="", file=sys.stderr)
`
	files := map[string]string{"job.py": report, "own.py": "import sys\nLENGTH = sys.argv[1]"}
	for _, command := range []string{"python job.py", "python3 -O -X utf8 ./job.py", "python -m job"} {
		job := newForkJob(t, command+" {seq_len}", files)
		said := job.run(20, 0).Evidence.StderrTail
		job.run(80, 0)
		job.expect(40, strings.Replace(said, "fresh 20", "forked 40", 1))
	}
}

func TestAForkStartsWorkersAsPythonWould(t *testing.T) {
	t.Parallel()
	job := newForkScript(t, `import multiprocessing, sys, torch, library
def read_length(): return int(sys.argv[1])
if __name__ == "__main__":
    print(library.how(), end="", file=sys.stderr)
    for method in multiprocessing.get_all_start_methods():
        worker = multiprocessing.get_context(method).Process(target=read_length)
        worker.start()
        worker.join()
        assert worker.exitcode == 0, method
    held = torch.hold(read_length())
`)
	job.recordEnds()
	job.expect(40, "forked")
}

func TestAForkEndsAsPythonWould(t *testing.T) {
	t.Parallel()
	job := newForkScript(t, forkScript+`import atexit, threading, zipfile
plain = open(f"{length}.txt", "w")
plain.write("buffered")
archive = zipfile.ZipFile(f"{length}.zip", "w")
archive.writestr("entry", "text")
atexit.register(plain.write, ", at exit")
threading.Thread(target=lambda: (threading.main_thread().join(), plain.write(", by a thread"))).start()
`)
	job.recordEnds()
	job.expect(40, "forked")
	text, _ := os.ReadFile(filepath.Join(job.folder, "40.txt"))
	if string(text) != "buffered, by a thread, at exit" {
		t.Errorf("the fork has left %q", text)
	}
	archive, err := zip.OpenReader(filepath.Join(job.folder, "40.zip"))
	if err != nil {
		t.Fatalf("an archive gets its index when it is released: %v", err)
	}
	if err := archive.Close(); err != nil {
		t.Error(err)
	}
}

func TestAJobSaysWhyItRunsFresh(t *testing.T) {
	t.Parallel()
	for script, why := range map[string]string{
		"import os\nos.environ['SETTING'] = '1'\n" + forkScript: "it sets SETTING before it imports torch",
		"open('base64.py', 'a')\n" + forkScript:                 "its module base64 has the name of one of Python's",

		forkScript + "if library.how() == 'forked': torch.hold(10)":    "a forked run at length 20 and batch 1 alloc",
		forkScript + "assert length < 80 or library.how() == 'fresh'":  "a forked run at length 80 and batch 1 ended",
		forkScript + "assert length != 40 or library.how() == 'fresh'": "a forked run at length 40 and batch 1 failed",

		forkScript + "if length == 40: os.environ['SETTING'] = '1'": "it sets SETTING only in some of its runs",
		forkScript + growsWithEachRun:                               "it varies by itself: a second fresh run",
	} {
		t.Run(why, func(t *testing.T) {
			t.Parallel()
			job := newForkScript(t, script)
			job.recordEnds()
			for _, length := range []int{40, 60} {
				if got := job.expect(length, "fresh").Evidence.FreshBecause; !strings.HasPrefix(got, why) {
					t.Errorf("at length %d: %q", length, got)
				}
			}
		})
	}
	job := newForkJob(t, "env python3 job.py {seq_len}", map[string]string{"job.py": forkScript})
	if got := job.expect(20, "fresh").Evidence.FreshBecause; got != "its command is not plain Python" {
		t.Error(got)
	}
}

// Each of these jobs gets torch from the warm interpreter, and imports the library itself.
func TestImportsThatForksCannotShareAreLeftToThem(t *testing.T) {
	t.Parallel()
	const startsThread = "import threading as t\nt.Thread(target=t.Event().wait, daemon=True).start()\n"
	const isTorchShared = "print('', sys.modules['first'].BY != os.getpid(), library.SETTING, end='', file=sys.stderr)"
	for name, c := range map[string]struct{ script, library, setting string }{
		"a variable":     {script: "os.environ['SETTING'] = sys.argv[1]\n", setting: "40"},
		"CUDA":           {library: "import torch\ntorch.cuda.current_device()\n", setting: "None"},
		"a thread":       {library: startsThread, setting: "None"},
		"arguments":      {library: "import sys\nSETTING = ' '.join(sys.argv[1:])\n", setting: "40"},
		"an open file":   {library: "LOG = open('library.log', 'a')\n", setting: "None"},
		"the job's code": {library: "import own\n", setting: "None"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			script := "import os, sys, torch, first\n" + c.script + forkScript + isTorchShared
			files := map[string]string{"job.py": script, "own.py": "import sys\nassert sys.argv[1:]"}
			job := newForkJob(t, "python job.py {seq_len}", files)
			writeFiles(t, job.site, map[string]string{
				"first.py": "import os\nBY = os.getpid()", "library.py": forkLibrary + c.library,
			})
			job.recordEnds()
			job.expect(40, "fresh True "+c.setting)
		})
	}
}

// accelerate does this when a script builds its TrainingArguments.
func TestAVariableThatIsSetForAMomentKeepsNoImportFromBeingShared(t *testing.T) {
	t.Parallel()
	const report = "print('', library.SETTING, end='', file=sys.stderr)"
	const cleared = "kept = dict(os.environ); os.environ.clear(); "
	for change, said := range map[string]string{
		"os.environ['SETTING'] = '1'; del os.environ['SETTING']":                 "forked None",
		cleared + "os.environ.update(kept)":                                      "forked None",
		"os.environ['SETTING'] = '1'; import library; del os.environ['SETTING']": "fresh 1",
		cleared + "import library; os.environ.update(kept)":                      "fresh None",
		"os.environ['SETTING'] = '1'; os.environ['SETTING'] = '2'":               "fresh 2",
	} {
		job := newForkScript(t, "import os, torch\n"+change+"\n"+forkScript+report)
		job.recordEnds()
		if why := job.expect(40, said).Evidence.FreshBecause; why != "" {
			t.Errorf("after %s, the job runs fresh because %s", change, why)
		}
	}
}

// Python's tempfile tries its folder with such a file.
func TestAFileThatAnImportHasRemovedIsNoForksWork(t *testing.T) {
	t.Parallel()
	inBothPlaces(t, func(t *testing.T, place func(*Config)) {
		job := newForkScript(t, forkScript, place)
		writeFiles(t, job.site, map[string]string{"library.py": forkLibrary + "tempfile.gettempdir()"})
		job.recordEnds()
		if seen := job.expect(40, "forked"); len(seen.Files.Left) > 0 || seen.Evidence.Runs != 3 {
			t.Errorf("the fork has left %q, and took %d runs", seen.Files.Left, seen.Evidence.Runs)
		}
	})
}

func TestAForkSeesWhatHasChangedSinceItsInterpreterStarted(t *testing.T) {
	t.Parallel()
	inBothPlaces(t, func(t *testing.T, place func(*Config)) {
		const report = "print('', library.NAME, open('data.csv').read(), end='', file=sys.stderr)"
		job := newForkScript(t, forkScript+report, place)
		replace := func(folder, name, text string) {
			writeFiles(t, folder, map[string]string{"new": text})
			if err := os.Rename(filepath.Join(folder, "new"), filepath.Join(folder, name)); err != nil {
				t.Fatal(err)
			}
		}
		replace(job.site, "library.py", forkLibrary+"NAME = 'old'")
		replace(job.folder, "data.csv", "old")
		job.recordEnds()
		job.expect(40, "forked old old")
		replace(job.folder, "data.csv", "new")
		job.expect(40, "forked old new")
		replace(job.site, "library.py", forkLibrary+"NAME = 'new'")
		job.expect(40, "forked new new")

		// Another version of the job is compared anew.
		writeFiles(t, job.site, map[string]string{"library-1.dist-info/RECORD": "library.py,sha256=other,1\n"})
		job.expect(40, "fresh new new")
	})
}

// newJobWithLibrary adds some lines to the script and to the library.
func newJobWithLibrary(t *testing.T, script, library string) forkJob {
	t.Helper()
	job := newForkScript(t, forkScript+script)
	writeFiles(t, job.site, map[string]string{"library.py": forkLibrary + library})
	writeFiles(t, job.folder, map[string]string{"classes/cat": ""})
	job.recordEnds()
	return job
}

func TestForksThatWouldShareAFolderOfResultsRunFresh(t *testing.T) {
	t.Parallel()
	job := newJobWithLibrary(t, `cache = f"{library.RUN}-{length}.pt"
if not os.path.exists(cache):
    torch.hold(100)
    open(cache, "w").close()
`, "RUN = os.urandom(8).hex()")
	if why := job.expect(40, "fresh").Evidence.FreshBecause; !strings.HasSuffix(why, "after another had left files") {
		t.Error(why)
	}
}

func TestAForkSeesAFolderThatAnImportHasListed(t *testing.T) {
	t.Parallel()
	const script = "print('', len(library.CLASSES), end='', file=sys.stderr)"
	job := newJobWithLibrary(t, script, "CLASSES = os.listdir('classes')")
	job.expect(40, "forked 1")
	writeFiles(t, job.folder, map[string]string{"classes/dog": ""})
	job.expect(40, "forked 2")
}

func TestAJobThatChangesWhatItsImportsReadRunsFresh(t *testing.T) {
	t.Parallel()
	job := newJobWithLibrary(t, "open(f'classes/{os.getpid()}', 'w').close()", "os.listdir('classes')")
	job.expect(40, "fresh")
	if why := job.expect(60, "fresh").Evidence.FreshBecause; !strings.HasPrefix(why, "its runs change a file") {
		t.Error(why)
	}
}

func TestMeasuringAgainShowsAChangeThatNoAgentSees(t *testing.T) {
	t.Parallel()
	job := newJobWithLibrary(t, "torch.hold(10 * library.CLASSES)",
		"CLASSES = int(subprocess.check_output('ls classes | wc -l', shell=True))")
	job.expect(40, "forked")
	job.fence++
	job.expect(20, "fresh")
	job.expect(40, "forked")

	writeFiles(t, job.folder, map[string]string{"classes/dog": ""})
	job.fence++
	job.expect(20, "fresh")
	job.expect(80, "fresh")
	if peak := *job.expect(40, "forked").Evidence.Meters.PeakAllocated; peak != 60*proto.MiB {
		t.Errorf("the fork's tensors took %s", peak.InMiB())
	}
}

func TestAForkStaysInItsSandbox(t *testing.T) {
	t.Parallel()
	script := forkScript + `print("", os.path.exists(f"{length}.pt"), os.listdir(sys.argv[2]), end="", file=sys.stderr)
for name in (f"{length}.pt", "last.pt", sys.argv[2] + "/out"):
    open(name, "w").write("rubbish")
`
	own := map[string]string{"job.py": script, "last.pt": "real"}
	job := newForkJob(t, "python job.py {seq_len} {scratch}", own, inSandbox)
	job.recordEnds()
	if left := job.expect(40, "forked False []").Files.Left; len(left) != 1 || left[0] != "40.pt" {
		t.Errorf("the fork has left %q", left)
	}
	if _, isFound := job.expect(40, "forked True []").Files.Found["40.pt"]; !isFound {
		t.Error("the second fork must be seen to find the first one's file")
	}
	files, _ := filepath.Glob(job.folder + "/*.pt")
	if text, _ := os.ReadFile(job.folder + "/last.pt"); len(files) != 1 || string(text) != "real" {
		t.Errorf("the real files are %q, and the checkpoint holds %q", files, text)
	}
}

func TestAnIdleWarmInterpreterEndsAndComesBack(t *testing.T) {
	t.Parallel()
	job := newForkScript(t, forkScript, func(cfg *Config) { cfg.Timing.Warm = time.Nanosecond })
	job.recordEnds()
	job.expect(40, "forked")
	<-job.warm["job"].tree.ended
	if runs := job.expect(60, "forked").Evidence.Runs; runs != 1 {
		t.Errorf("the comparisons still hold, but it took %d runs", runs)
	}
}
