package child

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// limitPackage changes what a job allocates by being imported, as unsloth does. It makes no difference at length 20.
const limitPackage = "import library\nlibrary.LIMIT = 30"

// limitedScript makes some imports, and then needs as many MiB as its length or the library's limit.
func limitedScript(imports string) string {
	return "import importlib, os, sys, torch, library\nlength = int(sys.argv[1])\n" + imports + `
print(library.how(), end="", file=sys.stderr)
held = torch.hold(min(length, getattr(library, "LIMIT", length)))
`
}

func (job forkJob) installLimits() {
	job.t.Helper()
	writeFiles(job.t, job.site, map[string]string{
		"limit.py":            limitPackage,
		"patches/limit.py":    limitPackage,
		"optional_limit.py":   "import os\nif 'UNLIMITED' not in os.environ: exec(" + `"""` + limitPackage + `""")`,
		"patches/__init__.py": "def apply():\n    from . import limit",
	})
}

// expectPeak records a length, and returns why the job runs fresh.
func (job forkJob) expectPeak(length int, said string, want proto.Bytes) string {
	job.t.Helper()
	evidence := job.expect(length, said).Evidence
	if got := *evidence.Meters.PeakAllocated; got != want {
		job.t.Errorf("at length %d the tensors took %s, want %s", length, got.InMiB(), want.InMiB())
	}
	return evidence.FreshBecause
}

func TestForksShareOnlyWhatBothEndsImport(t *testing.T) {
	t.Parallel()
	for _, lengths := range [][]int{{20, 80}, {80, 20}} {
		job := newForkScript(t, limitedScript("if length > 60: import limit"))
		job.installLimits()
		for _, length := range lengths {
			job.expect(length, "fresh")
		}
		job.expectPeak(40, "forked", 40*proto.MiB)
		job.expectPeak(70, "forked", 30*proto.MiB)
	}
}

func TestAnAgentThatHasForkedAtOneEndDropsWhatTheOtherDoesNotImport(t *testing.T) {
	t.Parallel()
	inBothPlaces(t, func(t *testing.T, place func(*Config)) {
		job := newSharingAgent(t, limitedScript("if length > 60: import limit"), place)
		job.installLimits()
		job.compareEnd(80)
		job.expectPeak(40, "forked", 40*proto.MiB)
		if job.runs != 6 {
			t.Errorf("the largest size must be compared again, which makes 6 runs and not %d", job.runs)
		}
		job.expectPeak(70, "forked", 30*proto.MiB)
	})
}

func TestAJobThatImportsOtherwiseBetweenItsEndsRunsFresh(t *testing.T) {
	t.Parallel()
	for imports, why := range map[string]string{
		"if length != 40: import limit":                              "it imports limit",
		"if length != 40: importlib.import_module('limit')":          "it imports limit",
		"if length != 40: import patches.limit":                      "it imports patches.limit",
		"import patches\nif length != 40: from patches import limit": "it imports patches.limit",
		"import patches\nif length != 40: patches.apply()":           "it imports patches.limit",
		`if length == 40: os.environ['UNLIMITED'] = '1'
import optional_limit
os.environ['UNLIMITED'] = '2'`: "it sets UNLIMITED before it imports optional_limit",
	} {
		t.Run(imports, func(t *testing.T) {
			t.Parallel()
			job := newForkScript(t, limitedScript(imports))
			job.installLimits()
			job.recordEnds()
			job.expectPeak(60, "forked", 30*proto.MiB)
			if got := job.expectPeak(40, "fresh", 40*proto.MiB); got != why+" only in some of its runs" {
				t.Error(got)
			}
		})
	}
}

// torch imports torch._dynamo in this way, and numpy its random module.
func TestAnImportThatAForkFindsAsAnAttributeIsNotMissed(t *testing.T) {
	t.Parallel()
	job := newForkScript(t, limitedScript("import patches\npatches.limit"))
	job.installLimits()
	const lazyPackage = "import importlib\ndef __getattr__(name): return importlib.import_module('patches.' + name)"
	writeFiles(t, job.site, map[string]string{"patches/__init__.py": lazyPackage})
	job.recordEnds()
	job.expectPeak(40, "forked", 30*proto.MiB)
}

func TestAForkThatRunsOutOfMemoryBeforeAnImportCounts(t *testing.T) {
	t.Parallel()
	job := newForkScript(t, forkScript+"import limit")
	job.installLimits()
	job.recordEnds()
	if e := job.run(60, 30*proto.MiB).Evidence; e.Exception != "OutOfMemoryError" || e.FreshBecause != "" {
		t.Errorf("it has ended with %q, and runs fresh because %s", e.Exception, e.FreshBecause)
	}
	job.expect(60, "forked")
}

// expectFresh checks that a job needs 40 MiB at that length, and returns why it runs fresh.
func (job forkJob) expectFresh() string {
	job.t.Helper()
	job.recordEnds()
	return job.expectPeak(40, "fresh", 40*proto.MiB)
}

func TestAJobMayGiveAVariableOfItsCellAnotherValue(t *testing.T) {
	t.Parallel()
	job := newForkScript(t, limitedScript("if length == 40: os.environ['LIMITED'] = '0'\nimport given"))
	writeFiles(t, job.site, map[string]string{"given.py": "import os\nif int(os.environ['LIMITED']): import limit"})
	job.installLimits()
	job.env = map[string]string{"LIMITED": "1"}
	if why := job.expectFresh(); why != "it sets LIMITED only in some of its runs" {
		t.Error(why)
	}
}

// patchedPackages are a library of kernels, some models that take those when they are imported, and two patches. No
// patch makes a difference at the ends.
var patchedPackages = map[string]string{
	"kernels.py": `import torch
FUSED = True
def attend(length, fused=True): return torch.hold(10 if fused and length == 40 else length)
class Layer:
    precision = "half"
    def run(self, length): return attend(length)
`,
	"importing.py":  "from kernels import attend\nrun = lambda length: attend(length)",
	"assigning.py":  "import kernels\nrun = kernels.attend",
	"inheriting.py": "import kernels\nclass Model(kernels.Layer): pass\nrun = Model().run",
	"flagged.py":    "from kernels import FUSED, attend\nrun = lambda length: attend(length, FUSED)",
	"precise.py": `import kernels as k
class Model:
    is_half = k.Layer.precision == "half"
run = lambda length: k.attend(length, Model.is_half)
`,
	// This package passes attend on.
	"exports/__init__.py": "",
	"exports/kernels.py":  "from kernels import attend",
	"forwarded.py":        "from exports.kernels import attend\nrun = lambda length: attend(length)",

	"slow.py": "import kernels, torch\nkernels.attend = lambda length: torch.hold(length)",
	"fast.py": "import kernels, torch\nkernels.Layer.run = lambda _, length: torch.hold(length)",
}

const patchingScript = `import sys, torch, library, kernels
length = int(sys.argv[1])
print(library.how(), end="", file=sys.stderr)
class Layer:
    def run(self, length): return torch.hold(length)
`

func TestAJobThatReplacesWhatALaterImportTakesRunsFresh(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ patch, model, replaced string }{
		{"kernels.attend = Layer().run", "importing", "kernels.attend"},
		{"kernels.attend = torch.hold", "assigning", "kernels.attend"},
		{"if length == 40: kernels.Layer = Layer", "inheriting", "kernels.Layer"},
		{"kernels.FUSED = length != 40", "flagged", "kernels.FUSED"},
		{"kernels.Layer.precision = 'full'", "precise", "kernels.Layer.precision"},
		{"import exports.kernels as e\ne.attend = torch.hold", "forwarded", "exports.kernels.attend"},
		{"if length == 40: import slow", "importing", "kernels.attend"},
	} {
		t.Run(c.patch, func(t *testing.T) {
			t.Parallel()
			job := newForkScript(t, patchingScript+c.patch+"\nimport "+c.model+" as model\nmodel.run(length)")
			writeFiles(t, job.site, patchedPackages)
			if why := job.expectFresh(); why != "it replaces "+c.replaced+" before it imports "+c.model {
				t.Error(why)
			}
		})
	}
}

// typedPackages give torch a default type, and have a model that reads it at its import. It matters only at length 40.
var typedPackages = map[string]string{
	"kernels.py": `import torch
_default = ["half"]
torch.get_default_dtype = lambda: _default[-1]
torch.set_default_dtype = _default.append
`,
	"typed.py": `import torch
def run(length, dtype=torch.get_default_dtype()): return torch.hold(10 if dtype == "half" and length == 40 else length)
`,
}

func TestAJobThatChangesASettingOfTorchThatALaterImportReadsRunsFresh(t *testing.T) {
	t.Parallel()
	job := newForkScript(t, patchingScript+"torch.set_default_dtype('full')\nimport typed\ntyped.run(length)")
	writeFiles(t, job.site, typedPackages)
	if why := job.expectFresh(); why != "it changes torch.get_default_dtype() before it imports typed" {
		t.Error(why)
	}

	job = newForkScript(t, patchingScript+"import typed\ntorch.set_default_dtype('full')\ntyped.run(length)")
	writeFiles(t, job.site, typedPackages)
	job.recordEnds()
	job.expectPeak(40, "forked", 10*proto.MiB)
}

func TestAPatchIsForkedWhereItsOrderIsThatOfAFreshRun(t *testing.T) {
	t.Parallel()
	for _, script := range []string{
		"import slow, importing\nimporting.run(length)",
		"import importing\nkernels.attend = torch.hold\nkernels.attend(length)",
		"kernels.FUSED = False\nimport importing\nkernels.attend(length, kernels.FUSED)",
		"kernels.Layer = Layer\nimport importing\nkernels.Layer().run(length)",
		// So load_dataset replaces Path in one of its modules, from which no other takes it.
		"import exports.kernels as e\ne.attend = torch.hold\nimport importing\ne.attend(length)",
	} {
		job := newForkScript(t, patchingScript+script)
		writeFiles(t, job.site, patchedPackages)
		job.recordEnds()
		job.expectPeak(40, "forked", 40*proto.MiB)
	}
}

func TestAJobThatImportsAPatchHalfwayRunsFresh(t *testing.T) {
	t.Parallel()
	for patch, replaced := range map[string]string{"slow": "kernels.attend", "fast": "kernels.Layer.run"} {
		job := newForkScript(t, patchingScript+"kernels.Layer().run(length)\nimport "+patch)
		writeFiles(t, job.site, patchedPackages)
		job.recordEnds()
		why := job.expectPeak(40, "fresh", 10*proto.MiB)
		if why != "it uses the GPU before it imports "+patch+", which replaces "+replaced {
			t.Error(why)
		}
	}
}

func TestAJobThatAllocatesAfterAnAutomaticCollectionHasFreedTensorsRunsFresh(t *testing.T) {
	t.Parallel()
	const cycle = forkScript + "import gc\ncycle = [held]\ncycle.append(cycle)\nif length == 40: del held, cycle\n"
	const manyObjects = "objects = [[] for _ in range(100_000)]\n"
	const allocation = "torch.hold(10)\n"
	job := newForkScript(t, cycle+manyObjects+allocation)
	if why := job.expectFresh(); why != "it leaves tensors in reference cycles to Python's garbage collector" {
		t.Error(why)
	}
	for _, rest := range []string{"gc.collect()\n" + manyObjects + allocation, manyObjects} {
		job = newForkScript(t, cycle+rest)
		job.recordEnds()
		job.expectPeak(40, "forked", 40*proto.MiB)
	}
}
