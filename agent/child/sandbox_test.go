package child

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/security/sandbox"
	"github.com/oomfleet/oomfleet/proto"
)

func inSandbox(cfg *Config) {
	cfg.Sandbox = &Sandbox{Launch: []string{os.Args[0], roleSandbox}, Inspect: []string{os.Args[0], roleLeftovers}}
}

func (job shellJob) write(t *testing.T, name, text string) {
	t.Helper()
	path := filepath.Join(job.folder, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func (job shellJob) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(job.folder, name)) // a missing file has no text
	return string(text)
}

const resumingScript = `import os, sys
print(os.path.exists("out/last.pt") and open("out/last.pt").read(), open("best.json").read(), file=sys.stderr)
for name in ("out/last.pt", "best.json", "results.json"):
    with open(name, "w") as file:
        file.write("rubbish")
`

func TestASandboxedJobResumesWithoutTouchingARealFile(t *testing.T) {
	job := newShellJob(t, "python3 job.py out", inSandbox)
	job.write(t, "out/other", "real")
	job.write(t, "job.py", resumingScript)
	job.write(t, "best.json", "real")
	job.write(t, "results.json", "real")

	first := job.mustRun(t)
	if said := first.Evidence.StderrTail; said != "False real\n" {
		t.Errorf("the first run says %q", said)
	}
	if want := []string{"best.json", "out/last.pt"}; !slices.Equal(first.Files.Left, want) {
		t.Errorf("the first run has left %q, want %q", first.Files.Left, want)
	}
	second := job.mustRun(t)
	if said := second.Evidence.StderrTail; said != "rubbish rubbish\n" || !second.Files.Found["out/last.pt"] {
		t.Errorf("the second run says %q, and has found %v", said, second.Files.Found)
	}
	parts := second.Evidence.Manifest.Parts
	if parts["file job.py"] == "" || parts["file best.json"] == "" || parts["file results.json"] != "" {
		t.Errorf("the script and its input must be watched, and not its output: %v", parts)
	}
	if real := job.read("best.json") + job.read("results.json") + job.read("out/last.pt"); real != "realreal" {
		t.Errorf("the real files hold %q", real)
	}

	job.write(t, "job.py", resumingScript+"# mended\n")
	if said := job.mustRun(t).Evidence.StderrTail; said != "False real\n" {
		t.Errorf("an edited job must start afresh, and says %q", said)
	}
}

func onARealGPU(cfg *Config) {
	inSandbox(cfg)
	cfg.Sandbox.IsOnRealGPU = true
	cfg.Sandbox.MayBeUnused = true
}

const savingScript = `echo "$@" >model.pt; cat model.pt >&2`

func TestOnARealGPUOnlyTheRealJobWritesItsResults(t *testing.T) {
	for name, c := range map[string]struct {
		arguments   []string
		said, saved string
	}{
		"shortened": {[]string{"sh", "--steps", "900", "sweep:", "--steps", "5"}, "--steps 5\n", "real"},
		"whole":     {[]string{"sh", "--steps", "900"}, "--steps 900\n", "--steps 900\n"},
	} {
		job := newShellJob(t, savingScript, onARealGPU, c.arguments...)
		job.write(t, "model.pt", "real")

		said := job.mustRun(t).Evidence.StderrTail
		if saved := job.read("model.pt"); said != c.said || saved != c.saved {
			t.Errorf("the %s job says %q, and its checkpoint holds %q", name, said, saved)
		}
	}
}

func TestAShortenedJobDoesNotRunWithoutItsSandbox(t *testing.T) {
	job := newShellJob(t, savingScript, onARealGPU, "sh", "sweep:", "--steps", "5")
	job.write(t, "model.pt", "real")
	t.Setenv("TMPDIR", filepath.Join(job.folder, "missing"))

	e := job.mustRun(t).Evidence
	if e.Exception != "Unsupported" || !strings.Contains(e.Message, "--no-sandbox") || job.read("model.pt") != "real" {
		t.Errorf("the run ends with %s %q, and its checkpoint holds %q", e.Exception, e.Message, job.read("model.pt"))
	}
}

func TestASandboxedJobMovesNoRealInputIntoScratch(t *testing.T) {
	job := newShellJob(t, "mv inbox/one {scratch} && rm -r {scratch} && mkdir {scratch} && echo moved >&2", inSandbox)
	job.write(t, "inbox/one", "real")
	if said := job.mustRun(t).Evidence.StderrTail; said != "moved\n" {
		t.Errorf("the job says %q", said)
	}
	if job.read("inbox/one") != "real" || HoldsUsersFiles(job.cfg.WorkDir) {
		t.Error("the input must stay where it is")
	}
}

func TestASandboxedJobIsToldWhyItCannotWriteToAFixedPath(t *testing.T) {
	job := newShellJob(t, "python3 job.py", inSandbox)
	job.write(t, "job.py", "import os\nos.makedirs('"+t.TempDir()+"/out')")
	e := job.mustRun(t).Evidence
	isRefused := strings.Contains(e.StderrTail, "Error")
	if isRefused != strings.Contains(e.Message, "sandbox") {
		t.Errorf("the job says %q, and the agent %q", e.StderrTail, e.Message)
	}
	if limits := sandbox.DescribeLimits(); strings.Contains(e.StderrTail, "PermissionError") && limits == "" {
		t.Error("the sandbox names no limit")
	}
}

func TestSandboxesGoWithTheirAgent(t *testing.T) {
	temporary := t.TempDir()
	job := newShellJob(t, "touch made", inSandbox)
	t.Setenv("TMPDIR", temporary)
	if err := os.Mkdir(filepath.Join(temporary, job.sandboxPrefix()+"killed"), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := job.Describe(t.Context()); err != nil {
		t.Fatal(err)
	}
	job.mustRun(t)
	if left, _ := filepath.Glob(temporary + "/*"); len(left) != 1 || strings.HasSuffix(left[0], "killed") {
		t.Errorf("after a run: %q", left)
	}
	if err := job.Close(); err != nil {
		t.Fatal(err)
	}
	if left, _ := filepath.Glob(temporary + "/*"); len(left) != 0 {
		t.Errorf("after the end: %q", left)
	}
}

func TestARunSaysThatItsSandboxHasEndedIt(t *testing.T) {
	for said, want := range map[string]string{
		"sh: cannot create /data/out: Read-only file system":    "the sandbox refused a write",
		"socket.gaierror: Temporary failure in name resolution": "the sandbox has no network",
		"PermissionError: Permission denied: '/tmp/out'":        "",
		"a warning: Read-only file system\nout of memory":       "",
	} {
		e := proto.Evidence{StderrTail: said + "\n"}
		if new(Sandbox).blame(&e, false); !strings.HasPrefix(e.Message, want) || (want == "") != (e.Message == "") {
			t.Errorf("%q gives %q", said, e.Message)
		}
	}
}

func TestTheDaemonOfAForkEndsWithIt(t *testing.T) {
	t.Parallel()
	inBothPlaces(t, func(t *testing.T, place func(*Config)) {
		job := newForkScript(t, forkScript+`import subprocess
subprocess.run(["sh", "-c", "setsid sleep 600 >/dev/null 2>&1 &"], check=True)`, place)
		job.recordEnds()
		job.expect(40, "forked")

		tree := job.warm["job"].tree
		all, err := descendants(tree.cmd.Process.Pid)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range all {
			if !p.zombie && !isBelow(tree.hello.PID, p.pid) {
				t.Errorf("process %d is still there", p.pid)
			}
		}
	})
}
