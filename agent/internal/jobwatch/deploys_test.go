package jobwatch

import (
	"archive/zip"
	"bytes"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

type tree = map[string]string

func (h *host) runLine(command string) Usage { return h.run(strings.Fields(command)...) }

func merged(trees ...tree) tree {
	all := tree{}
	for _, files := range trees {
		maps.Copy(all, files)
	}
	return all
}

// many returns files whose names have the numbers below n.
func many(n int, format string) tree {
	files := tree{}
	for i := range n {
		files[fmt.Sprintf(format, i)] = "{}"
	}
	return files
}

func zipped(files tree) string {
	var archive bytes.Buffer
	writer := zip.NewWriter(&archive)
	for name, text := range files {
		file, _ := writer.Create(name)
		fmt.Fprint(file, text)
	}
	writer.Close() //nolint:errcheck // a buffer takes everything
	return archive.String()
}

// mounted returns the folder job as Kubernetes writes a ConfigMap.
func mounted(stamp string, files tree) tree {
	volume := tree{"job/..data": "-> .." + stamp}
	for name, text := range files {
		volume["job/.."+stamp+"/"+name] = text
		volume["job/"+name] = "-> ..data/" + name
	}
	return volume
}

// distribution returns an installed package layers 1.0.
func distribution(record, code string) tree {
	return tree{"env/layers/__init__.py": code, "env/layers-1.0.dist-info/RECORD": record}
}

// editable returns an editable install that leads to a checkout.
func editable(checkout string) tree {
	return tree{
		"env/layers.pth":                  "../" + checkout,
		"env/layers-1.0.dist-info/RECORD": "layers.pth,sha256=" + checkout + ",4\n",
	}
}

const (
	importsLayers = "import layers"
	usesEditable  = "import site; site.addsitedir('env'); import layers"
	readsWidth    = "open('width.json').read()"
)

// The job has run twice, so that its caches are warm, and then some files are replaced.
func TestAChangeIsNoticedHoweverTheJobIsDeployed(t *testing.T) {
	const python = "python3 job.py"
	net := tree{"job.py": "import net", "net.py": ""}
	newNet := tree{"net.py": "a = 2"}
	width := tree{"width.json": "1"}
	newWidth := tree{"width.json": "2"}
	wrapped := func(script string) tree { return merged(net, width, tree{"run.sh": script}) }
	with := func(job string) tree { return merged(width, tree{"job.py": job, "net.py": ""}) }
	readsAfter := func(pattern, name string) tree {
		job := fmt.Sprintf("import glob; [open(n).read() for n in glob.glob(%q)]; open(%q).read()", pattern, name)
		return tree{"job.py": job, name: "1"}
	}
	volume := tree{"job.py": "import os; open(os.path.realpath('job/width.json'))", "width.json": "1"}
	for name, c := range map[string]struct {
		files   tree
		command string
		change  tree
		want    string
	}{
		"settings read after many inputs of their folder": {
			merged(many(64, "run/%d.fasta"), readsAfter("run/*.fasta", "run/model.yaml")), python,
			tree{"run/model.yaml": "2"}, "run/model.yaml"},
		"settings among inputs with their ending": {
			merged(many(64, "run/%d.json"), readsAfter("run/*.json", "run/model.json")), python,
			tree{"run/model.json": "2", "run/1.json": "2"}, "run/model.json"},
		"code beside a folder for each sample": {
			merged(many(2000, "data/sample%d/meta.json"), tree{"src/a/b/net.py": "",
				"job.py": "import glob; [open(n) for n in glob.glob('data/*/*')]; import src.a.b.net"}), python,
			tree{"src/a/b/net.py": "#", "data/sample1/meta.json": "2"}, "src/a/b/net.py"},
		"one of very many modules": {
			merged(many(400, "lib/"+strings.Repeat("m", 200)+"%d.py"),
				tree{"job.py": "import glob; [open(n) for n in glob.glob('lib/*')]"}), python,
			tree{"lib/" + strings.Repeat("m", 200) + "399.py": "#"}, "lib/*.py"},
		"bytecode under PYTHONPYCACHEPREFIX": {
			wrapped("PYTHONPYCACHEPREFIX=$HOME/pyc python3 job.py"), "sh run.sh", newNet, "net.py"},
		"settings in ~/.config": {
			tree{"job.py": "import os; open(os.path.expanduser('~/.config/fold/a.yaml'))",
				"~/.config/fold/a.yaml": "1"},
			python, tree{"~/.config/fold/a.yaml": "2"}, "~/.config/fold/a.yaml"},
		"a model in the Hub's cache": {
			tree{"job.py": "open('.cache/hub/models--a/refs/main')", ".cache/hub/models--a/refs/main": "1"},
			python, tree{".cache/hub/models--a/refs/main": "2"}, ".cache/hub/models--a/refs/main"},
		"a script without an ending in a hidden folder": {
			tree{"~/.cache/train": "a = 1", "run.sh": "python3 ~/.cache/train"}, "sh run.sh",
			tree{"~/.cache/train": "a = 2"}, "~/.cache/train"},
		"settings whose name a temporary folder had": {
			with("import tempfile\nwith tempfile.TemporaryDirectory() as d: open(d + '/width.json', 'w')\n" +
				readsWidth), python, newWidth, "width.json"},
		"settings that are opened for writing and left alone": {
			with("open('width.json', 'r+').read()"), python, newWidth, "width.json"},
		"code that is read, written back and imported": {
			with("text = open('net.py').read(); open('net.py', 'w').write(text); import net"), python,
			newNet, "net.py"},
		"a zipapp": {tree{"job.pyz": zipped(tree{"__main__.py": ""})}, "python3 job.pyz",
			tree{"job.pyz": zipped(tree{"__main__.py": "#"})}, "job.pyz"},
		"a folder in a zip file on the search path": {
			tree{"job.py": "import sys; sys.path.append('lib.bin/src'); import net",
				"lib.bin": zipped(tree{"src/net.py": ""})}, python,
			tree{"lib.bin": zipped(tree{"src/net.py": "#"})}, "lib.bin"},
		"an archive that the job unpacks": {
			tree{"code.zip": zipped(tree{"net.py": ""}), "job.py": "import sys, zipfile\n" +
				"zipfile.ZipFile('code.zip').extractall('out'); sys.path.append('out'); import net"}, python,
			tree{"code.zip": zipped(tree{"net.py": "#"}), "out/net.py": "#"}, "code.zip"},
		"bytecode without its source": {
			tree{"job.py": "import net", "src/net.py": "", "run.sh": "[ -e net.pyc ] || python3 -c " +
				`"import py_compile; py_compile.compile('src/net.py', 'net.pyc')"; rm -rf src; python3 job.py`},
			"sh run.sh", tree{"net.pyc": "other"}, "net.pyc"},
		"code that Python copies to a temporary folder": {
			with("import shutil, sys, tempfile\nwith tempfile.TemporaryDirectory() as d:\n" +
				" shutil.copy('net.py', d); sys.path.insert(0, d); import net"), python, newNet, "net.py"},
		"code that a shell copies to a temporary folder": {
			tree{"src/job.py": "import net", "src/net.py": "",
				"run.sh": "d=$(mktemp -d); cp src/*.py $d; (cd $d; python3 -m job); rm -r $d"}, "sh run.sh",
			tree{"src/net.py": "#"}, "src/net.py"},
		"the source of generated code": {
			with("open('made.py', 'w').write(" + readsWidth + "); import made"), python,
			tree{"width.json": "2", "made.py": "3"}, "width.json"},
		"a script after chmod and touch": {
			wrapped("chmod +x job.py net.py; touch net.py; python3 job.py"), "sh run.sh", newNet, "net.py"},
		"a file that a wrapper reads": {
			wrapped("python3 job.py $(cat width.json) > log.txt"), "sh run.sh",
			tree{"width.json": "2", "log.txt": "other"}, "width.json"},
		"a Makefile": {
			merged(net, tree{"Makefile": "", "run.sh": "true || make train; python3 job.py"}), "sh run.sh",
			tree{"Makefile": "#"}, "Makefile"},
		"a shell script that Python starts": {
			tree{"job.py": "import subprocess; subprocess.run(['sh', 'stage.sh'])", "stage.sh": ""}, python,
			tree{"stage.sh": "#"}, "stage.sh"},
		"a ConfigMap": {mounted("1", volume), "python3 job/job.py",
			mounted("2", merged(volume, newWidth)), "job/width.json"},
		"a link that the job resolves": {
			tree{"job.py": "import pathlib; (pathlib.Path('now').resolve() / 'a.yaml').read_text()",
				"now": "-> v1", "v1/a.yaml": "1", "v2/a.yaml": "2"}, python, tree{"now": "-> v2"}, "now/a.yaml"},
		"a link that a wrapper resolves": {
			tree{"run.sh": "cd $(readlink -f now); python3 -m job", "now": "-> v1", "v1/job.py": "", "v2/job.py": "#"},
			"sh run.sh", tree{"now": "-> v2"}, "now/job.py"},
		"a package with the same version": {
			merged(tree{"job.py": importsLayers}, distribution("layers/__init__.py,sha256=a,0\n", "")), python,
			distribution("layers/__init__.py,sha256=b,1\n", "#"), "layers (reinstalled)"},
		"a package that lists no hashes": {
			merged(tree{"job.py": importsLayers}, distribution("layers/__init__.py,,\n", "")), python,
			distribution("layers/__init__.py,,\n", "#"), "layers (reinstalled)"},
		"a package that lists no files": {
			tree{"job.py": importsLayers, "env/layers.py": "", "env/layers-1-py3.egg-info/top_level.txt": "layers"},
			python, tree{"env/layers.py": "#", "env/layers-1-py3.egg-info/top_level.txt": "layers"},
			"layers (reinstalled)"},
		"an editable install of another checkout": {
			merged(tree{"job.py": usesEditable, "a/layers.py": "", "b/layers.py": "#"}, editable("a")), python,
			editable("b"), "layers (reinstalled)"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHost(t, c.files)
			h.runLine(c.command)
			used := h.runLine(c.command)
			if changed := h.describeChange(used); changed != "" || used.Omitted > 0 {
				t.Fatalf("before the change, %q has changed and %d parts are omitted", changed, used.Omitted)
			}
			h.write(c.change)
			if changed := h.describeChange(used); changed != c.want {
				t.Errorf("%q has changed, want %q; the parts are %.999s", changed, c.want, fmt.Sprint(used.Parts))
			}
		})
	}
}

func TestEqualFilesInAnotherPlaceAreNoChange(t *testing.T) {
	job := tree{"job.py": "import os, net; open(os.path.realpath(os.path.dirname(net.__file__) + '/a.yaml'))",
		"net.py": "", "a.yaml": "1"}
	release := func(folder string) tree {
		files := tree{"current": "-> releases/" + folder}
		for name, text := range job {
			files["releases/"+folder+"/"+name] = text
		}
		return files
	}
	const byPip = "../../bin/fold,sha256=a,9\nlayers-1.0.dist-info/INSTALLER,sha256=pip,3\n" +
		"layers/__init__.py,sha256=a,0\r\nlayers/__pycache__/__init__.cpython-312.pyc,,\n"
	const byUV = "layers/__init__.py,sha256=a,0\nlayers-1.0.dist-info/INSTALLER,sha256=uv,2\n" +
		"../../bin/fold,sha256=b,9\n"
	for name, c := range map[string]struct {
		before, after tree
		command       string
	}{
		"a new pod":     {mounted("1", job), mounted("2", job), "python3 job/job.py"},
		"a new release": {release("1"), release("2"), "python3 current/job.py"},
		"a fresh copy":  {job, job, "python3 job.py"},
		"another installer": {merged(tree{"job.py": importsLayers}, distribution(byPip, "")),
			distribution(byUV, ""), "python3 job.py"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t, c.before)
			used := h.runLine(c.command)
			h.must(os.RemoveAll(h.path("job/..1")))
			h.must(os.RemoveAll(h.path("releases/1")))
			h.write(c.after)
			if changed := h.describeChange(used); changed != "" || len(used.Parts) < 4 {
				t.Errorf("%q has changed of %v", changed, used.Parts)
			}
			if again := h.runLine(c.command); !maps.Equal(again.Parts, used.Parts) {
				t.Errorf("the parts were %v, and are %v", used.Parts, again.Parts)
			}
		})
	}
}

func TestHostsWithOtherLayoutsAgreeOnAnEditableInstall(t *testing.T) {
	var parts []proto.Parts
	for range 2 {
		h := newHost(t, tree{"job.py": usesEditable, "src/layers.py": ""})
		h.write(tree{
			"env/layers.pth":                  h.path("src"),
			"env/layers-1.0.dist-info/RECORD": "layers.pth,sha256=" + h.path("src") + ",4\n",
		})
		parts = append(parts, h.run("python3", "job.py").Parts)
	}
	if !maps.Equal(parts[0], parts[1]) || parts[0]["install layers"] == "" {
		t.Errorf("the parts are %v", parts)
	}
}

func TestWhatComesWithTorchCountsWhileTorchStays(t *testing.T) {
	install := func(name, version string) tree {
		record := fmt.Sprintf("env/%s-%s.dist-info/RECORD", name, version)
		return tree{"env/" + name + ".py": "", record: name + ".py,sha256=" + version + ",0\n"}
	}
	h := newHost(t, merged(tree{"job.py": "import torch, triton"}, install("torch", "2.15"), install("triton", "3.0")))
	used := h.run("python3", "job.py")
	TieToTorch(used.Parts)
	for torch, want := range map[string]string{"2.15": "triton for torch 2.15 (reinstalled)", "2.16": ""} {
		h.must(os.RemoveAll(h.path("env")))
		h.write(merged(install("torch", torch), install("triton", "3.1")))
		if changed := h.describeChange(used); changed != want {
			t.Errorf("with torch %s, %q has changed, want %q", torch, changed, want)
		}
	}
}

func TestTheConfigurationNamesFilesToWatchAndToIgnore(t *testing.T) {
	h := newHost(t, tree{
		"job.py": "open('stats.json'); open('sub/stats.json'); open('notes/a.txt')", "stats.json": "1",
		"sub/stats.json": "1", "notes/a.txt": "1", "weights/a.bin": "\x00", "weights/stats.json": "1",
	})
	h.place.Watch = []string{"weights", "*.local"}
	h.place.Ignore = []string{"stats.json", "notes/*.txt"}
	used := h.run("python3", "job.py")
	h.write(tree{"stats.json": "2", "sub/stats.json": "2", "weights/stats.json": "2", "notes/a.txt": "2"})
	if changed := h.describeChange(used); changed != "" || used.LeftOut["sub/stats.json"] != "ignored" {
		t.Errorf("%q has changed, and left out are %v", changed, used.LeftOut)
	}
	h.write(tree{"weights/a.bin": "\x01", "new.local": ""})
	if changed := h.describeChange(used); changed != "*.local, weights" {
		t.Errorf("%q has changed", changed)
	}
}

func TestOnlyTheFileThatTheJobWroteIsAnOutput(t *testing.T) {
	h := newHost(t, tree{"config.json": "1", "old/config.json": "1", "job.py": `import os, shutil
open("config.json").read()
shutil.rmtree("old")
os.mkdir("staging")
open("staging/config.json", "w").close()
os.rename("staging", "saved")
open("saved/config.json").read()
open("made.py", "w").close()
import made`})
	used := h.run("python3", "job.py")
	if !slices.Equal(used.Outputs, []proto.Part{"file saved/config.json"}) || used.Parts["file config.json"] == "" {
		t.Errorf("the outputs are %q, and the parts %v", used.Outputs, used.Parts)
	}
	if len(used.Touched) > 0 || used.LeftOut["made.py"] != "generated by the job" {
		t.Errorf("touched are %q, and left out %v", used.Touched, used.LeftOut)
	}
}

func TestChmodTouchesAScriptWithoutRewritingIt(t *testing.T) {
	job := "import os, empty; os.chmod('job.py', 0o755); os.utime('empty.py'); open('a.yaml'); os.utime('a.yaml')"
	used := newHost(t, tree{"job.py": job, "empty.py": "", "a.yaml": "1"}).run("python3", "job.py")
	isRight := slices.Equal(used.Touched, []proto.Part{"file job.py", "file a.yaml"}) &&
		slices.Equal(used.Rewritten, []proto.Part{"file a.yaml"})
	if !isRight || len(used.Outputs) > 0 {
		t.Errorf("touched are %q, rewritten %q, and outputs %q", used.Touched, used.Rewritten, used.Outputs)
	}
}

func TestALinkThatIsSwitchedDuringTheRunTouchesWhatLiesBehindIt(t *testing.T) {
	job := "import os; os.system('ln -sfn v2 current')"
	h := newHost(t, tree{"v1/job.py": job, "v2/job.py": "a = 2", "current": "-> v1"})
	if used := h.run("python3", "current/job.py"); !slices.Contains(used.Touched, "file current/job.py") {
		t.Errorf("touched are %q", used.Touched)
	}
}

// The digests of 0.8.0 are stored in fleets, and its agents look up what newer ones report.
func TestValuesAreThoseOf080(t *testing.T) {
	h := newHost(t, merged(installed("env", "1.0"), tree{"v1/a.yaml": "1", "v1/b.txt": "", "now": "-> v1"}))
	stored := proto.Parts{
		"file v1/a.yaml":    proto.ShortDigest([]byte("1")),
		"file gone.py":      proto.PartMissing,
		"folder v1":         proto.ShortDigest([]byte("a.yaml")),
		"folder gone":       proto.ShortDigest(nil),
		"link now":          proto.ShortDigest([]byte("v1")),
		"package my-layers": "1.0",
	}
	if now := h.reader.Values(h.place, stored.Sorted()); !maps.Equal(now, stored) {
		t.Errorf("the values are %v, want %v", now, stored)
	}
}

func TestAMissingModuleThatCannotBeWatchedIsListed(t *testing.T) {
	name := strings.Repeat("m", maxModuleName+1)
	h := newHost(t, tree{"job.py": "try: import " + name + "\nexcept ImportError: pass"})
	if used := h.run("python3", "job.py"); used.LeftOut[name] == "" {
		t.Errorf("left out are %v", used.LeftOut)
	}
}
