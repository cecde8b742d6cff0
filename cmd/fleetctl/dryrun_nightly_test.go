//go:build nightly && long

package main

import (
	"regexp"
	"strconv"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/torchtest"
)

// guardedJob fails for some losses, which a shell may answer with another job.
const guardedJob = `import torch
loss = torch.ones(1 << 20, device="cuda").exp().mean().item()
if loss < -1:
    raise ValueError
`

func TestAnErrorIsDoubtedOnlyUnderAShell(t *testing.T) {
	python := torchtest.CUDAPython(t)
	t.Chdir(t.TempDir())
	dryRun := []string{"measure", "--no-gpu", "--gpu", "H100", "--", python, "job.py"}
	twice := `"$0" job.py && "$0" job.py`
	underShell := []string{"measure", "--no-gpu", "--gpu", "H100", "--", "sh", "-c", twice, python}
	wanted := []string{"job.py:4 (`raise ValueError`) then may end the process"}
	screen := wantScreen(t, guardedJob, wanted, underShell...)
	findMiB := func(pattern string) int {
		mib, _ := strconv.Atoi(regexp.MustCompile(pattern).FindStringSubmatch(screen)[1])
		return mib
	}
	if findMiB(`estimate +about (\d+)`)+findMiB(`leaves (\d+)`) > findMiB(`\((\d+)\s+MiB\s+usable`) {
		t.Errorf("the room that is left ignores the second process:\n%s", screen)
	}
	wantScreen(t, guardedJob, []string{"for PyTorch's allocator, margin included"}, dryRun...)
}
