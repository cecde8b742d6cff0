//go:build long

package child

import (
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/torchtest"
	"github.com/oomfleet/oomfleet/proto"
)

func TestAWorkloadFunctionRunsInTheSandbox(t *testing.T) {
	const module = "import os\ndef fold(run):\n    path = os.path.join(os.path.dirname(__file__), 'best.pt')\n" +
		"    open(path, 'w').write('rubbish')\n"
	folder := t.TempDir()
	job := newShellJob(t, "true", func(cfg *Config) {
		inSandbox(cfg)
		cfg.Extra = append(torchtest.Env(t, folder), "OOMFLEET_WORKLOADS="+folder)
		cfg.Command[0] = torchtest.Python(t)
	})
	job.folder = folder
	job.write(t, "model.py", module)
	job.write(t, "best.pt", "real")
	job.task.Cell.Workload = proto.Workload{Name: "model:fold"}
	seen := job.mustRun(t)
	hasWritten := slices.Contains(seen.Written, "file best.pt") && seen.Evidence.Phase == "done"
	if !hasWritten || job.read("best.pt") != "real" {
		t.Errorf("it has written %q, and the real file holds %q: %+v", seen.Written, job.read("best.pt"), seen.Evidence)
	}
}

// As in a default Docker container, the sandbox then has only Landlock, and the job runs under other paths.
func TestSandboxedJobsWhereNamespacesAreForbidden(t *testing.T) {
	const forbid = `echo 0 >/proc/sys/user/max_user_namespaces && exec setpriv --bounding-set=-all --inh-caps=-all "$@"`
	again := exec.Command("unshare", "-Ur", "sh", "-c", forbid, "sh", os.Args[0], "-test.run=^TestASandboxedJob")
	if output, err := again.CombinedOutput(); err != nil {
		t.Errorf("%v:\n%s", err, output)
	}
}
