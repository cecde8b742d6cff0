//go:build nightly && long

package measure

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
	"github.com/oomfleet/oomfleet/internal/test/torchtest"
)

func TestEveryKindOfUseOfMadeUpValues(t *testing.T) { runValueScripts(t, false) }

func TestAnErrorIsBlamedOnMadeUpValuesOnlyIfTheyReachIt(t *testing.T) {
	python := torchtest.CUDAPython(t)
	card, err := virtualgpu.FindCard("H100")
	if err != nil {
		t.Fatal(err)
	}
	const start = `import torch
on_card = {"ids": torch.arange(24).cuda(), "scores": torch.randn(128, 1024, device="cuda").exp()}
result = {name: value.cpu().numpy() for name, value in on_card.items()}
`
	for failing, isBlamed := range map[string]bool{
		`assert result["ids"].max() < 20`:    false,
		`assert result["scores"].max() < -1`: true,
		`torch.zeros(8).view(3, 3)`:          false,
	} {
		t.Chdir(t.TempDir())
		err = os.WriteFile("job.py", []byte(start+failing+"\n"), 0o600)
		if err != nil {
			t.Fatal(err)
		}
		var output bytes.Buffer
		job := Job{Command: []string{python, "job.py"}, Stdout: &output, Stderr: &output, DryRun: &DryRun{Card: card}}
		m, err := Record(t.Context(), job, Options{})
		if err != nil {
			t.Fatalf("%v\n%s", err, &output)
		}
		if m.MayHaveFailedByDryRun() != isBlamed || !strings.Contains(output.String(), failing) {
			t.Errorf("%s: the notes are %q, and the traceback is\n%s", failing, m.Notes, &output)
		}
	}
}
