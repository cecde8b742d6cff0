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

func TestTorchScriptsRefusalCountsButNotCuDNNs(t *testing.T) {
	card, err := virtualgpu.FindCard("RTX 5090")
	if err != nil {
		t.Fatal(err)
	}
	gpu, err := virtualgpu.Open(t.Context(), virtualgpu.Options{Card: card, NoValues: true, Folder: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	fleet := &inbox{}
	env := gpu.Environ([]string{"OMP_NUM_THREADS=1", "PATH=" + os.Getenv("PATH")})
	j := job{python: torchtest.CUDAPython(t), script: refusalsOfRealTorch, env: env}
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
