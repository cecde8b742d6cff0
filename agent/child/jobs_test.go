package child

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/torchtest"
	"github.com/oomfleet/oomfleet/proto"
)

func writeFiles(t *testing.T, folder string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(folder, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// installTransformers puts a library of that name into an empty folder.
func installTransformers(t *testing.T, folder, version string) {
	t.Helper()
	if err := os.RemoveAll(folder); err != nil {
		t.Fatal(err)
	}
	code := "EsmForProteinFolding = None\n__version__ = '" + version + "'"
	writeFiles(t, folder, map[string]string{
		"transformers/__init__.py":                      code,
		"transformers-" + version + ".dist-info/RECORD": "transformers/__init__.py,,\n",
	})
}

func newJobProber(t *testing.T, code, libraries string) *Prober {
	return newTestProber(t, "", func(cfg *Config) {
		cfg.Meter = emptyCard{}
		cfg.WorkDir = t.TempDir()
		cfg.Commands = map[string]Command{"fold": {proto.Command{"python", "job.py"}, code}}
		cfg.Extra = []string{"OOMFLEET_WORKLOADS=" + code, "PYTHONPATH=" + libraries + ":" + torchtest.StandIn(t)}
		var err error
		cfg.Command, err = PythonCommand("python3", cfg.WorkDir)
		if err != nil {
			t.Fatal(err)
		}
	})
}

func TestACommandsRunSaysWhatItRan(t *testing.T) {
	code := t.TempDir()
	libraries := t.TempDir()
	installTransformers(t, libraries, "1.0")
	writeFiles(t, code, map[string]string{"job.py": "import torch, transformers; weights = torch.hold(1)"})
	p := newJobProber(t, code, libraries)
	task := taskOf("fold")
	task.Kind = proto.TaskRecord
	task.Quota = 0
	task.Cell.Workload.Params = map[string]string{proto.ParamCommand: "python job.py"}
	seen, err := p.Run(t.Context(), task)
	if err != nil {
		t.Fatal(err)
	}
	ran := seen.Evidence.Manifest.Parts
	installTransformers(t, libraries, "2.0")
	writeFiles(t, code, map[string]string{"job.py": ""})
	now, _ := p.ReadParts(task.Cell.Workload, ran.Sorted())
	if changed := proto.DescribeChange(ran, now, 0); changed != "transformers 1.0 to 2.0, job.py" {
		t.Errorf("%q has changed of %v", changed, ran)
	}
}

func TestTheRunnerStartsAgainAfterAnUpgrade(t *testing.T) {
	libraries := t.TempDir()
	installTransformers(t, libraries, "1.0")
	p := newJobProber(t, t.TempDir(), libraries)
	for _, version := range []string{"1.0", "2.0"} {
		on, err := p.Describe(t.Context())
		if err != nil || on.Stack.Transformers != version || !on.WatchesJobs {
			t.Fatalf("want transformers %s: %+v, %v", version, on, err)
		}
		installTransformers(t, libraries, "2.0")
	}
}

// idleTorch is enough of torch for the runner to call a workload function.
const idleTorch = `from types import SimpleNamespace as Namespace
def nothing(*_, **__): pass
__version__, version, zeros = "2.0", Namespace(cuda="13.0"), nothing
cuda = Namespace(is_available=lambda: True, is_initialized=nothing, init=nothing, synchronize=nothing,
                 memory_stats=dict, get_allocator_backend=nothing, memory=Namespace(_snapshot=dict),
                 get_device_properties=lambda _: Namespace(total_memory=1 << 30),
                 set_per_process_memory_fraction=nothing)
`

func TestAWorkloadFunctionsRunWatchesItsOwnFilesAndPackages(t *testing.T) {
	code := t.TempDir()
	libraries := t.TempDir()
	installTransformers(t, libraries, "1.0")
	writeFiles(t, libraries, map[string]string{
		"torch.py": idleTorch, "late.py": "", "late-1.0.dist-info/RECORD": "late.py,sha256=a,0\n",
	})
	writeFiles(t, code, map[string]string{"own.py": "import colorsys, late\ndef fold(run): pass", "width.bin": ""})
	p := newJobProber(t, code, code+":"+libraries)
	p.cfg.Files = map[string]Files{"own:fold": {Watch: []string{"*.bin"}}}
	seen, err := p.Run(t.Context(), taskOf("own:fold"))
	if err != nil {
		t.Fatal(err)
	}
	parts := seen.Evidence.Manifest.Parts
	for _, part := range []proto.Part{"file own.py", "files *.bin", "install late", "install transformers"} {
		if parts[part] == "" {
			t.Errorf("%q is not among %v", part, parts)
		}
	}
	if strings.Contains(fmt.Sprint(parts), "colorsys") {
		t.Errorf("Python's own library is among %v", parts)
	}
}

func TestAWorkloadFunctionsRunSaysWhatItLeavesAndFinds(t *testing.T) {
	const function = `import pathlib
def fold(run):
    cache = pathlib.Path(__file__).with_name("cache.pt")
    cache.read_text() if cache.exists() else cache.write_text("1")`
	code := t.TempDir()
	libraries := t.TempDir()
	writeFiles(t, libraries, map[string]string{"torch.py": idleTorch})
	writeFiles(t, code, map[string]string{"own.py": function})
	p := newJobProber(t, code, code+":"+libraries)
	for i, wantLeft := range []string{"cache.pt", ""} {
		seen, err := p.Run(t.Context(), taskOf("own:fold"))
		if err != nil {
			t.Fatal(err)
		}
		hasRead := seen.Files.Found["cache.pt"]
		if strings.Join(seen.Files.Left, " ") != wantLeft || hasRead != (i > 0) {
			t.Errorf("run %d has %+v", i+1, seen.Files)
		}
	}
}
