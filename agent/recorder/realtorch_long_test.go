//go:build long

package recorder_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/internal/test/torchtest"
)

// Each case runs in a forked child, so that torch is imported only once.
const refusalsOfRealTorch = `
def scripted():
    unit = torch.jit.CompilationUnit("def grow(x):\n    return x.repeat(600)\n")
    try: unit.grow(torch.empty(1 << 20, dtype=torch.uint8, device="cuda"))
    except RuntimeError as error: assert type(error) is RuntimeError

def convolution():
    images = torch.empty(100, 64, 96, 96, device="cuda")
    torch.conv2d(images, torch.empty(64, 64, 3, 3, device="cuda"))
    assert torch.cuda.memory_stats()["num_ooms"] > 0

for case in scripted, convolution:
    if os.fork() == 0:
        case()
        assert sys.gettrace() is None
        os._exit(0)
    os.wait()
`

// onVirtualGPU returns an environment with a card of its own.
func onVirtualGPU(t *testing.T) []string {
	card, err := virtualgpu.FindCard("RTX 5090")
	if err != nil {
		t.Fatal(err)
	}
	gpu, err := virtualgpu.Open(t.Context(), virtualgpu.Options{Card: card, NoValues: true, Folder: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	return gpu.Environ([]string{"OMP_NUM_THREADS=1", "PATH=" + os.Getenv("PATH")})
}

func TestALauncherThatAsksIsNotOnTheGPU(t *testing.T) {
	script, err := os.ReadFile("testdata/jobs/launcher.py")
	if err != nil {
		t.Fatal(err)
	}
	for _, start := range []string{"", "sys.argv.append('2.6.0')\n"} {
		j := job{python: torchtest.CUDAPython(t), script: start + string(script), env: onVirtualGPU(t)}
		got := j.underCap(t, jobreport.Fleet{}).run(t)
		if !strings.HasSuffix(got.stdout, "launches_a_worker\n") || strings.Contains(got.stderr, "not the only one") {
			t.Errorf("with %q: %+v", start, got)
		}
	}
}

func TestTorchScriptsRefusalCountsButNotCuDNNs(t *testing.T) {
	fleet := &inbox{}
	j := job{python: torchtest.CUDAPython(t), script: refusalsOfRealTorch, env: onVirtualGPU(t)}
	got := j.underCap(t, jobreport.Fleet{Servers: []string{serve(t, fleet)}}).run(t)

	reports, _ := fleet.taken()
	outcomes := lists.Map(reports, func(r jobreport.Report) jobreport.Outcome { return r.Outcome })
	if !slices.Equal(outcomes, []jobreport.Outcome{jobreport.OutOfMemory, jobreport.Passed}) {
		t.Errorf("reports: %+v\n%s", reports, got.stderr)
	}
	if strings.Count(got.stderr, "made do with less") != 1 {
		t.Errorf("the jobs said: %s", got.stderr)
	}
}
