package jobwatch

import (
	"slices"
	"strings"
	"testing"
)

// job has the names that these tests' scripts use. touch makes a file as native code would, without Python's help.
// compiler runs some code as a module of Triton.
func job(body string) string {
	const touch = "def touch(name): os.system(f'mkdir -p $(dirname {name}); :>{name}')\n"
	const compiler = "def compiler(code): exec(code, {**globals(), '__name__': 'triton.runtime'})\n"
	return "import glob, os, pathlib, shutil, tempfile\n" + touch + compiler + body
}

func TestWhatARunLeavesForTheNext(t *testing.T) {
	type files = map[string]string
	for name, c := range map[string]struct {
		before files
		body   string
		want   string
	}{
		"nothing":             {nil, "os.path.exists('absent')", ""},
		"a log":               {nil, "open('train.log', 'a').write('1')", ""},
		"a temporary file":    {nil, "os.path.exists('t'); open('t', 'w').close(); open('t'); os.remove('t')", ""},
		"a random folder":     {files{"a/b": ""}, "os.path.exists(tempfile.mkdtemp(dir='a') + '/log')", ""},
		"a result, read back": {files{"model": "0"}, "open('model', 'w').write('1'); open('model').read()", ""},
		"a table's header":    {files{"table": "0"}, "os.path.exists('table'); open('table', 'a').write('1')", ""},
		"an output":           {files{"a/b": ""}, "os.path.exists('a/c'); open('a/c', 'w').close()", "a/c"},
		"a native output":     {files{"a/b": ""}, "pathlib.Path('a/c').is_file(); touch('a/c')", "a/c"},
		"a new folder":        {nil, "os.access('out', os.R_OK); touch('out/1/model')", "out"},
		"a listed folder":     {files{"out/old": ""}, "glob.glob('out/*'); touch('out/step-2/model')", "out/step-2"},
		"a failed open":       {files{"a/b": ""}, "try: open('a/c')\nexcept OSError: touch('a/c')", "a/c"},
		"progress":            {files{"step": "1"}, "text = open('step').read(); open('step', 'w').write('2')", "step"},
		"a consumed input":    {files{"in/1": "1"}, "open('in/1').read(); os.remove('in/1')", "in/1"},
		"an unseen look":      {nil, "touch('cache.h5')", "cache.h5"},
		"a compiler's cache":  {nil, `compiler("os.path.exists('.triton/k')"); touch('.triton/k')`, ""},
		"a named compiler's cache": {nil,
			`os.environ['TORCHINDUCTOR_CACHE_DIR'] = 'c'; compiler("os.path.exists('c/k')"); touch('c/k')`, ""},
		"a folder for a compiler": {nil, "os.path.exists('.triton'); touch('.triton/k')", ""},
		"bytecode":                {files{"m.py": ""}, "os.listdir('.'); import m", ""},
	} {
		h := newHost(t, files{"job.py": job(c.body)})
		h.write(c.before)
		if left := h.run("python3", "job.py").Files.Left; strings.Join(left, " ") != c.want {
			t.Errorf("%s: it leaves %q, want %q", name, left, c.want)
		}
	}
}

func TestWhatTheJobItselfKeepsInAToolsFolderIsItsOutput(t *testing.T) {
	for _, folder := range []string{"__pycache__", ".triton", "made", "compile_cache", "models--a", "flashinfer"} {
		name := folder + "/f.npy"
		for _, look := range []string{"os.path.exists(name)", "glob.glob(os.path.dirname(name) + '/*')"} {
			body := "os.environ['TRITON_CACHE_DIR'] = 'made'; name = '" + name + "'; " + look + "; touch(name)"
			h := newHost(t, map[string]string{"job.py": job(body)})
			if files := h.run("python3", "job.py").Files; !slices.Equal(files.Left, []string{name}) {
				t.Errorf("after %s, it leaves %q, want %s", look, files.Left, name)
			}
		}
	}
}

func TestWhatARunTakesFromTheNext(t *testing.T) {
	for body, want := range map[string]string{
		"os.listdir('in'); os.remove('in/1')":               "in/1",
		"pathlib.Path('in/1').unlink()":                     "in/1",
		"os.remove('1', dir_fd=os.open('in', os.O_RDONLY))": "in/1",
		"os.rename('in/1', 'in/1.done')":                    "in/1",
		"os.rename('in', 'done')":                           "in",
		"os.truncate('in/1', 0)":                            "in/1",
		"open('in/1', 'w').close()":                         "in/1",
		"shutil.rmtree('in')":                               "in",
		"shutil.rmtree('in'); os.mkdir('in')":               "in/1",
		"os.listdir('in'); os.system('rm in/1')":            "in",

		"open('in/1', 'w').write('2')":                                "",
		"os.remove('in/1'); open('in/1', 'w').write('2')":             "",
		"open('in/t', 'w').write('2'); os.replace('in/t', 'in/1')":    "",
		"os.listdir('in'); touch('in/t'); os.remove('in/t')":          "",
		"touch('in/t'); os.listdir('in'); os.remove('in/t')":          "",
		"pathlib.Path('in/2').unlink(missing_ok=True); touch('in/2')": "",
	} {
		files := newHost(t, map[string]string{"job.py": job(body), "in/1": "1"}).run("python3", "job.py").Files
		isFalseAlarm := want == "" && len(files.Left) > 0
		if strings.Join(files.Removed, " ") != want || isFalseAlarm {
			t.Errorf("%s: it removes %q of %q, want %q", body, files.Removed, files.Left, want)
		}
	}
}

func TestAShellScriptLeavesTheFilesThatItNames(t *testing.T) {
	h := newHost(t, map[string]string{"run.sh": "[ -f a/done ] || python3 -c 'print(1)' > a/done", "a/b": ""})
	if left := h.run("sh", "run.sh").Files.Left; !slices.Equal(left, []string{"a/done"}) {
		t.Errorf("it leaves %q", left)
	}
}

func TestASecondRunFindsWhatTheFirstHasLeft(t *testing.T) {
	const body = `use = "open(%r) if os.path.exists(%r) else touch(%r)"
exec(use.replace('%r', '"last.pt"'))
compiler(use.replace('%r', '".triton/k"'))`
	h := newHost(t, map[string]string{"job.py": job(body)})
	if first := h.run("python3", "job.py").Files; !first.HasCompiled || first.UsedCompiled || first.Found["last.pt"] {
		t.Errorf("the first run: %+v", first)
	}
	second := h.run("python3", "job.py").Files
	if second.HasCompiled || !second.UsedCompiled || !second.Found["last.pt"] {
		t.Errorf("the second run: %+v", second)
	}
}

func TestTheStandInsForTestsBehaveLikeThem(t *testing.T) {
	const body = `import pickle
assert pickle.loads(pickle.dumps(os.stat)) is os.stat and os.stat in os.supports_dir_fd
assert os.stat(path="job.py") == os.stat(os.open("job.py", os.O_RDONLY)) == os.stat(b"job.py")
assert not os.path.exists("a\0b") and os.path.islink("link") and os.environ.get("ABSENT") is None
shutil.copystat("link", "link", follow_symlinks=False)`
	newHost(t, map[string]string{"job.py": job(body), "link": "-> nowhere"}).run("python3", "job.py")
}

func TestTheVariablesThatAJobAsksFor(t *testing.T) {
	const library = "import os\ndef get(name): return os.environ.get(name)\nget('OF_LIBRARY')\n" +
		"def pick(): return get('LAYERS_MIXED_PRECISION')"
	for name, c := range map[string]struct{ file, text, want string }{
		"get":               {"job.py", "os.environ.get('DTYPE')", "DTYPE"},
		"a computed name":   {"job.py", "os.getenv('dtype'.upper())", "DTYPE"},
		"in":                {"job.py", "'DTYPE' in os.environ", "DTYPE"},
		"a copy":            {"job.py", "dict(os.environ).get('DTYPE')", "DTYPE"},
		"expandvars":        {"job.py", "os.path.expandvars('$DTYPE')", "DTYPE"},
		"through a library": {"job.py", "import layers; layers.get('DTYPE')", "DTYPE"},
		"a library's own":   {"job.py", "import layers\n# 'OF_LIBRARY'", ""},
		"one about memory":  {"job.py", "import layers; layers.pick()", "LAYERS_MIXED_PRECISION"},
		"Python's own":      {"job.py", "shutil.get_terminal_size()", ""},
		"one that it sets":  {"job.py", "os.environ['DTYPE'] = 'half'; os.environ['DTYPE']", ""},
		"a shell's default": {"job.sh", "DTYPE=${DTYPE:-half}\necho $DTYPE", "DTYPE"},
		"a shell's own":     {"job.sh", "DTYPE=half\necho $DTYPE # no more\n# $OF_LIBRARY", ""},
	} {
		h := newHost(t, map[string]string{
			"env/layers.py": library, "env/layers-1.dist-info/RECORD": "layers.py,,\n",
			"job.py": job(c.text), "job.sh": c.text,
		})
		h.withheld = []string{"COLUMNS", "DTYPE", "LAYERS_MIXED_PRECISION", "OF_LIBRARY", "UNUSED"}
		program := map[string]string{"job.py": "python3", "job.sh": "sh"}[c.file]
		if wanted := h.run(program, c.file).Wanted; strings.Join(wanted, " ") != c.want {
			t.Errorf("%s: it wants %q, want %q", name, wanted, c.want)
		}
	}
}
