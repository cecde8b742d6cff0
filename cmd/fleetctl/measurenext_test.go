package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
)

// withoutTempDirs removes the paths of t.TempDir, whose random digits can look like an amount.
func withoutTempDirs(text string) string {
	return regexp.MustCompile(`/\S*Test\w+/\d{3}`).ReplaceAllString(text, "")
}

// checkAnswer runs a command line and checks its exit code, and that its output has one text and lacks another.
func checkAnswer(t *testing.T, line, stdin string, code int, has, lacks string) {
	t.Helper()
	var out, errs strings.Builder
	got := program().Run(t.Context(), strings.Fields(line), cli.Streams{In: strings.NewReader(stdin), Out: &out, Err: &errs})
	text := strings.Join(strings.Fields(out.String()+errs.String()), " ")
	if got != code || !strings.Contains(text, has) || strings.Contains(withoutTempDirs(text), lacks) {
		t.Errorf("%s: exit %d, want %d with %q and without %q:\n%s", line, got, code, has, lacks, text)
	}
}

func TestRecordingOfAFailedJobIsALowerBound(t *testing.T) {
	measureScript(t, "import sys, torch\na = torch.hold(300)\nsys.argv[1]\nb = torch.hold(5000)", "-o", "whole.parquet")
	checkAnswer(t, "measure -o failed.parquet -- python3 train.py", "", 1, "at least 300 MiB", "304")
	checkAnswer(t, "trace boundary failed.parquet", "", 0, "at least 300 MiB", "304")
	checkAnswer(t, "trace what-if failed.parquet", "", 0, "AT LEAST", "cap to set")
	checkAnswer(t, "trace what-if whole.parquet", "", 0, "trace boundary whole.parquet --env", "AT LEAST")
	checkAnswer(t, "trace replay failed.parquet --cap 1GiB --json", "", 0, "undetermined", `"ok"`)
	checkAnswer(t, "trace diff whole.parquet failed.parquet", "", 3, "the second run failed", "removed")
}

func TestALeakIsNotBlamedOnTheBatch(t *testing.T) {
	measureScript(t, `import sys, torch
kept = []
for _ in range(1 if sys.argv[1:] else 100):
    a = torch.hold(200); b = torch.hold(64); del a, b
    kept.append(torch.hold(800))
`, "-o", "short.parquet")
	checkAnswer(t, "measure -o leak.parquet -- python3 train.py", "", 1, "train.py:5. It ran out after", "--vary")
	checkAnswer(t, "doctor leak.parquet", "", 0, "train.py:5. To stop that", "--vary")
	checkAnswer(t, "trace diff short.parquet leak.parquet", "", 3, "leak.parquet: memory grows by 800 MiB", "both")
}

func TestDoctorRaisesNoCapOnAFullCard(t *testing.T) {
	const log = "CUDA out of memory. Tried to allocate 3.00 GiB (GPU 0; 24.00 GiB total capacity; 21.25 GiB already allocated; 2.10 GiB free; 23.00 GiB allowed; 21.25 GiB reserved in total by PyTorch)"
	checkAnswer(t, "doctor -", log, 0, "a higher one will not help", "raise the cap")
}
