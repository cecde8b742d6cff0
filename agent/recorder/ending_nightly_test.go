//go:build nightly && long

package recorder_test

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/internal/test/torchtest"
)

func TestEndingsOnOldestPython(t *testing.T) { checkEndings(t, torchtest.Python(t, "oldest")) }

// Torch 1.12 has no OutOfMemoryError, so only the allocator's counter shows an error that was caught.
func TestRefusalOnOldestTorch(t *testing.T) {
	const start = "import cpu_as_cuda\ntorch.cuda.mem_get_info = cpu_as_cuda.allocator.mem_get_info\n" +
		"torch.cuda.memory_stats = cpu_as_cuda.allocator.memory_stats\ncpu_as_cuda.book(300 << 20)\n"
	const outgrow = "cpu_as_cuda.book(400 << 20)"
	for _, script := range []string{outgrow, "try: " + outgrow + "\nexcept Exception: pass"} {
		fleet := &inbox{}
		j := job{python: torchtest.Python(t, "oldest"), script: start + script, env: torchtest.Env(t)}
		got := j.underCap(t, jobreport.Fleet{Servers: []string{serve(t, fleet)}}).run(t)
		reports, _ := fleet.taken()
		if len(reports) != 1 || !strings.Contains(got.stderr, "oomfleet: this job ran out of GPU memory at its cap") {
			t.Fatalf("%+v, %+v", got, reports)
		}
		if r := reports[0]; r.Outcome != jobreport.OutOfMemory || !strings.HasPrefix(r.Torch, "1.12") {
			t.Errorf("%+v", r)
		}
	}
}
