//go:build long

package measure

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
	"github.com/oomfleet/oomfleet/internal/test/torchtest"
)

func TestMadeUpValuesAreTested(t *testing.T) { runValueScripts(t, true) }

func runValueScripts(t *testing.T, quick bool) {
	python := torchtest.CUDAPython(t)
	text, err := os.ReadFile("testdata/values.txt")
	card, noCard := virtualgpu.FindCard("H100")
	if err != nil || noCard != nil {
		t.Fatal(err, noCard)
	}
	libraries, _ := filepath.Abs("../../../../internal/bundled/virtualgpu/testdata/site-packages")
	t.Setenv("PYTHONPATH", libraries)
	parts := strings.Split(string(text), "\n-- ")[1:]
	_, start, _ := strings.Cut(parts[0], " --\n")
	for _, part := range parts[1:] {
		title, script, _ := strings.Cut(part, " --\n")
		want, name, _ := strings.Cut(title, ": ")
		if strings.Contains(want, "quick") != quick {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			if script = start + "\n" + script; os.WriteFile("job.py", []byte(script), 0o600) != nil {
				t.Fatal("cannot write the script")
			}
			var output bytes.Buffer
			job := Job{Command: []string{python, "job.py"}, Stdout: &output, Stderr: &output}
			job.DryRun = &DryRun{Card: card}
			before, _, isVouched := strings.Cut(script, "# vouched")
			if isVouched {
				job.DryRun.Vouched = []string{fmt.Sprint("/job.py:", 1+strings.Count(before, "\n"))}
			}
			m, err := Record(t.Context(), job, Options{})
			if err != nil || m.Outcome != Passed {
				t.Fatalf("%v\n%s", err, &output)
			}
			t.Log(m.TestRuns, "test runs:", m.Guessed)
			if m.HasCap() != strings.HasPrefix(want, "cap") || (m.TestRuns == 0) != strings.Contains(want, "once") {
				t.Fatalf("want: %s; got a cap of %s after %d test runs", want, m.Needs[0].AllocatorCap, m.TestRuns)
			}
			if n := m.Needs[0]; n.Result.HasLargerTestRun() && (len(n.OtherValuesLines) == 0 || !strings.Contains(n.Result.DescribeEstimatedBoundary(), "largest test run")) {
				t.Errorf("the top lines %v or the boundary, %s, are not of the largest run", n.OtherValuesLines, n.Result.DescribeEstimatedBoundary())
			}
			line := fmt.Sprint("job.py:", 1+strings.Count(script[:strings.LastIndex(script, "# here")], "\n"), " ")
			if !m.HasCap() && (!slices.ContainsFunc(m.Guessed, func(g string) bool { return strings.Contains(g, line) }) || m.Estimate() <= m.Needs[0].Result.OtherValuesBoundary) {
				t.Errorf("want %q, and an estimate that covers every run; got %s", line, m.Estimate())
			}
		})
	}
}
