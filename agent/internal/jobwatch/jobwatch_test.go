package jobwatch

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/proto"
)

// host is a folder with a job, in which Python keeps a journal as it does below an agent.
type host struct {
	t      testing.TB
	place  Place
	reader Reader
	// withheld are the variables that its agent has and does not pass on.
	withheld []string
}

func newHost(t testing.TB, files map[string]string) *host {
	h := &host{t: t, place: Place{Folder: filepath.Join(t.TempDir(), "job[1]"), Home: t.TempDir()}}
	h.place.SearchPath = []string{h.path("env")}
	h.write(files)
	return h
}

func (h *host) path(name string) string { return h.place.resolve(name) }

func (h *host) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

// write makes files, and links of the texts that begin with an arrow.
func (h *host) write(files map[string]string) {
	for name, text := range files {
		h.must(os.MkdirAll(filepath.Dir(h.path(name)), 0o700))
		if target, isLink := strings.CutPrefix(text, "-> "); isLink {
			h.must(os.RemoveAll(h.path(name)))
			h.must(os.Symlink(target, h.path(name)))
		} else {
			h.must(os.WriteFile(h.path(name), []byte(text), 0o700))
		}
	}
}

func (h *host) run(words ...string) Usage {
	h.t.Helper()
	work := h.t.TempDir()
	journal, err := NewJournal(work, "run")
	h.must(err)
	const form = "for ending in ('.py', '.looks.py'): exec(compile(open(%q + ending).read(), __file__, 'exec'), {})"
	h.must(os.WriteFile(filepath.Join(work, "sitecustomize.py"), fmt.Appendf(nil, form, journal.Path), 0o600))
	command := exec.Command(words[0], words[1:]...)
	command.Dir = h.place.Folder
	command.Env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + h.place.Home,
		"PYTHONPATH=" + work + ":" + h.path("env"), EnvJournal + "=" + journal.Path,
	}
	if output, err := command.CombinedOutput(); err != nil {
		h.t.Fatalf("%v: %s", err, output)
	}
	run := Run{Journal: journal, Place: h.place, Words: words, Ignored: []string{work}, Withheld: h.withheld}
	used, err := h.reader.Manifest(run)
	h.must(err)
	return used
}

func (h *host) describeChange(used Usage) string {
	return proto.DescribeChange(used.Parts, h.reader.Values(h.place, used.Parts.Sorted()), 0)
}

// installed returns the files of a distribution in a folder, and a job that imports it.
func installed(folder, version string) map[string]string {
	return map[string]string{
		"job.py":                       fmt.Sprintf("import sys; sys.path.append(%q); import layers", folder),
		folder + "/layers/__init__.py": "",
		folder + "/My_Layers-" + version + ".dist-info/RECORD": "layers/__init__.py,,\n",
	}
}

func upgrade(folder string) func(*host) {
	return func(h *host) {
		h.must(os.RemoveAll(h.path(folder)))
		h.write(installed(folder, "2.0"))
	}
}

func writes(name, text string) func(*host) {
	return func(h *host) { h.write(map[string]string{name: text}) }
}

func TestEveryWayToChangeAJobIsNoticed(t *testing.T) {
	type files = map[string]string
	const python = "python3 job.py"
	const readsAll = "import glob; [open(name).read() for name in glob.glob('conf.d/*.json')]"
	releases := files{"v1/job.py": "import net", "v1/net.py": "a = 1", "v2/job.py": "import net", "v2/net.py": "a = 2"}
	with := func(base files, name, text string) files {
		all := files{name: text}
		for name, text := range base {
			all[name] = text
		}
		return all
	}
	for name, c := range map[string]struct {
		files   files
		command string
		change  func(*host)
		want    string
	}{
		"script": {files{"job.py": ""}, python, writes("job.py", "#"), "job.py"},
		"module": {files{"job.py": "import net", "net.py": ""}, python, writes("net.py", "#"), "net.py"},
		"python -m": {files{"app/__main__.py": "from . import net", "app/net.py": ""}, "python3 -m app",
			writes("app/net.py", "#"), "app/net.py"},
		"settings": {files{"job.py": "open('conf/a.yaml').read()", "conf/a.yaml": "w: 1"}, python,
			writes("conf/a.yaml", "w: 2"), "conf/a.yaml"},
		"settings at home": {files{"job.py": "import os; open(os.environ['HOME'] + '/width')", "~/width": "1"},
			python, writes("~/width", "2"), "~/width"},
		"optional settings": {files{"job.py": "try: open('local.json')\nexcept OSError: pass"}, python,
			writes("local.json", "{}"), "local.json"},
		"new file among the settings": {files{"job.py": readsAll, "conf.d/10.json": "{}"}, python,
			writes("conf.d/20.json", "{}"), "the files in conf.d"},
		"first file among the settings": {files{"job.py": readsAll}, python,
			writes("conf.d/20.json", "{}"), "the files in conf.d"},
		"deleted module": {files{"job.py": "import net", "net.py": ""}, python,
			func(h *host) { h.must(os.Remove(h.path("net.py"))) }, "net.py (missing)"},
		"same size and time": {files{"job.py": "a = 1"}, python, editUnderCover, "job.py"},
		"child process": {files{"job.py": "import os; os.system('python3 stage.py')", "stage.py": ""}, python,
			writes("stage.py", "#"), "stage.py"},
		"shell wrapper": {files{"run.sh": "python3 job.py", "job.py": ""}, "sh run.sh",
			writes("run.sh", "#"), "run.sh"},
		"wrapper without an ending": {files{"bin/run": "#!/bin/sh\npython3 job.py", "job.py": ""}, "bin/run",
			writes("bin/run", "#"), "bin/run"},
		"sourced file": {files{"bin/run.sh": `. "$(dirname $0)/sizes.sh"`, "bin/sizes.sh": "W=1"}, "sh bin/run.sh",
			writes("bin/sizes.sh", "W=2"), "bin/sizes.sh"},
		"linked release": {with(releases, "current", "-> v1"), "python3 current/job.py",
			writes("current", "-> v2"), "current/net.py"},
		"linked script": {with(releases, "job.py", "-> v1/job.py"), python,
			writes("job.py", "-> v2/job.py"), "the link job.py"},
		"cd to a linked release": {with(with(releases, "current", "-> v1"), "run.sh", "cd current; python3 job.py"),
			"sh run.sh", writes("current", "-> v2"), "current/net.py"},
		"agent's package": {installed("env", "1.0"), python, upgrade("env"), "my-layers 1.0 to 2.0"},
		"job's package": {installed("site-packages", "1.0"), python, upgrade("site-packages"),
			"my-layers 1.0 to 2.0"},
		"optional package": {files{"job.py": "try: import fast\nexcept ImportError: pass"}, python,
			writes("env/fast/__init__.py", ""), "whether fast can be imported"},
		"optional package that is only looked up": {
			files{"job.py": "import importlib.util; importlib.util.find_spec('fast')"}, python,
			writes("env/fast.abi3.so", ""), "whether fast can be imported"},
		"optional module of the job": {files{"job.py": "try: import local\nexcept ImportError: pass"}, python,
			writes("local.py", ""), "whether local can be imported"},
		"optional submodule": {
			files{"job.py": "import ops", "ops/__init__.py": "try: from . import _C\nexcept ImportError: pass"}, python,
			writes("ops/_C.abi3.so", ""), "whether _C can be imported"},
		"settings whose folder and name only begin like a secret": {
			files{"job.py": "open('secretome/secretion.yaml').read()", "secretome/secretion.yaml": "w: 1"}, python,
			writes("secretome/secretion.yaml", "w: 2"), "secretome/secretion.yaml"},
		"file in a folder of secrets": {
			files{"job.py": "open('secrets-prod/db.yaml').read()", "secrets-prod/db.yaml": "a"}, python,
			writes("secrets-prod/db.yaml", "b"), ""},
		"output with the name of an optional package": {files{"job.py": "try: import wandb\nexcept ImportError: pass"},
			python, writes("wandb/run.log", ""), ""},
		"package that the job never asks for": {files{"job.py": "try: import fast\nexcept ImportError: pass"}, python,
			writes("env/other/__init__.py", ""), ""},
		"module that becomes a package": {files{"job.py": "import net", "net.py": ""}, python,
			writes("net/__init__.py", ""), "net.py"},
		"editable install": {files{
			"job.py": "import site; site.addsitedir('env'); import layers", "env/layers.pth": "../src",
			"src/layers.py":                   "",
			"env/layers-1.0.dist-info/RECORD": "layers.pth,,\n",
		}, python, writes("src/layers.py", "#"), "src/layers.py"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t, c.files)
			used := h.run(strings.Fields(c.command)...)
			if changed := h.describeChange(used); changed != "" || len(used.Touched) > 0 {
				t.Fatalf("before the change, %q has changed and %q were touched", changed, used.Touched)
			}
			c.change(h)
			if changed := h.describeChange(used); changed != c.want {
				t.Errorf("%q has changed, want %q; the parts are %v", changed, c.want, used.Parts)
			}
		})
	}
}

// editUnderCover keeps the size and the modification time of job.py.
func editUnderCover(h *host) {
	info, err := os.Stat(h.path("job.py"))
	h.must(err)
	h.write(map[string]string{"job.py": "a = 2"})
	h.must(os.Chtimes(h.path("job.py"), info.ModTime(), info.ModTime()))
}

func TestARememberedDigestEndsWithTheInodesChangeTime(t *testing.T) {
	h := newHost(t, map[string]string{"job.py": "a = 1"})
	path := h.path("job.py")
	for _, age := range []int64{1, 0} {
		key := stampedPath{path, stampOf(path)}
		key.at.changed -= age
		h.reader.files.Put(key, "remembered", 0, cache.Limit{Values: 2})
		if got := h.reader.files.get(path, digestFile); (got == "remembered") != (age == 0) {
			t.Errorf("with a digest that is %d ns older than the last change: %s", age, got)
		}
	}
}

const training = `import glob, json, logging, os, tempfile
settings = json.load(open("settings.json"))
state = json.load(open("state.json"))
for name in glob.glob("labels/*") + ["input.fasta", "weights.bin", "big.json", os.path.expanduser("~/.cache/token")]:
    open(name, "rb").read()
open("/proc/meminfo").read()
open("db-password.txt").read()
logging.basicConfig(filename="train.txt")
with open("state.new", "w") as file:
    json.dump(state, file)
os.replace("state.new", "state.json")
with tempfile.TemporaryDirectory() as folder:
    open(folder + "/generated.py", "w").close()
    open(folder + "/generated.py").read()
`

func TestOutputsDataAndSecretsAreLeftOut(t *testing.T) {
	files := map[string]string{
		"job.py": training, "settings.json": "{}", "state.json": "{}", "input.fasta": ">a", "weights.bin": "\x00\x01",
		"big.json": strings.Repeat(" ", maxSettingsBytes+1), "~/.cache/token": "secret", "db-password.txt": "secret",
	}
	for i := range 2 * maxAlike {
		files[fmt.Sprintf("labels/%d.json", i)] = "1"
	}
	used := newHost(t, files).run("python3", "job.py")
	want := []proto.Part{proto.PartRules, "file job.py", "file settings.json"}
	isOfModules := func(part proto.Part) bool { return strings.HasPrefix(string(part), string(proto.PartModules)) }
	if got := slices.DeleteFunc(used.Parts.Sorted(), isOfModules); !slices.Equal(got, want) {
		t.Errorf("the parts are %q", got)
	}
	for name, why := range map[string]string{
		"state.json": "output", "input.fasta": "data or log", "weights.bin": "binary or large",
		"big.json": "binary or large", "~/.cache/token": "secret", "db-password.txt": "secret",
		"labels/7.json": "one of many alike", "/proc/meminfo": "system file",
	} {
		if used.LeftOut[name] != why {
			t.Errorf("%s is listed as %q, want %q", name, used.LeftOut[name], why)
		}
	}
	if !slices.Equal(used.Outputs, []proto.Part{"file state.json", "file train.txt"}) {
		t.Errorf("the outputs are %q", used.Outputs)
	}
}

func TestWhatAShellWritesDuringTheRunIsTouched(t *testing.T) {
	job := "import os; open('made.yaml'); os.system('echo 2 > made.yaml')"
	h := newHost(t, map[string]string{"job.py": job, "made.yaml": "1"})
	if used := h.run("python3", "job.py"); !slices.Equal(used.Touched, []proto.Part{"file made.yaml"}) {
		t.Errorf("touched are %q", used.Touched)
	}
}

func TestSettingsWithoutRoomAreCountedAndLeaveTheCodeItsPlace(t *testing.T) {
	const settings = 300
	job := "import glob, lib.deep.net; [open(name) for name in glob.glob('x*')]"
	files := map[string]string{"job.py": job, "lib/deep/net.py": ""}
	for i := range settings {
		files[fmt.Sprintf("%s.%c%c", strings.Repeat("x", 240), 'a'+i/26, 'a'+i%26)] = ""
	}
	used := newHost(t, files).run("python3", "job.py")
	maps.DeleteFunc(used.LeftOut, func(_, why string) bool { return why != "no room" })
	if used.Parts.Size() > proto.MaxPartsBytes || used.Omitted == 0 || used.Omitted != len(used.LeftOut) {
		t.Errorf("%d bytes of parts, %d omitted and %d listed", used.Parts.Size(), used.Omitted, len(used.LeftOut))
	}
	if used.Parts["file lib/deep/net.py"] == "" {
		t.Error("a module was left out")
	}
}

func FuzzJournal(f *testing.F) {
	f.Add("r/a/__pycache__/b.cpython-312.pyc\x00w/a\x00p/\x00l/x/../y\x00r/cut")
	f.Fuzz(func(t *testing.T, text string) {
		for path := range parseJournal(text).files {
			if !filepath.IsAbs(path) || strings.Contains(path, "\x00") {
				t.Errorf("%q is no path", path)
			}
		}
	})
}

func TestFoldersOfOutputsAndDataAreNotWatched(t *testing.T) {
	h := newHost(t, map[string]string{
		"job.py": "import os; [os.listdir(folder) for folder in ('.', 'data', 'runs')]; " +
			"open('runs/%d.json' % os.getpid(), 'w'); open('runs/0.json').read()",
		"data/labels.json": "{}",
		"runs/0.json":      "{}",
	})
	used := h.run("python3", "job.py")
	h.write(map[string]string{"matrix.yaml": "", "data/more.json": "{}", "runs/1.json": "{}"})
	if got := h.describeChange(used); got != "" {
		t.Errorf("%s changed", got)
	}
	if !slices.Contains(used.Outputs, "folder runs") {
		t.Errorf("the outputs are %q", used.Outputs)
	}
}
