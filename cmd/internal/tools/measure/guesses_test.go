package measure

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
)

func TestDryFailureNamesItsLikelyCause(t *testing.T) {
	for _, c := range []struct {
		failure string
		guess   virtualgpu.Kind
		note    string
		doubted bool
	}{
		{"IndexError: index 0 is out of bounds", virtualgpu.Most, "here got a made-up value", true},
		{"IndexError: index 0 is out of bounds", virtualgpu.Optional, "", false},
		{"AssertionError", virtualgpu.ReachedError, "here got a made-up value", true},
		{"ValueError: invalid ids", virtualgpu.Array, "", false},
		{"exit code 1", virtualgpu.EarlyExit, "here got a made-up value", true},
		{"ValueError: wrong shape", virtualgpu.Fault, "own code (here)", true},
		{"exit code 139", virtualgpu.Optional, "crashed", true},
		{"RuntimeError: CUDA error: operation not supported", virtualgpu.Unsupported, "refused here", true},
		{"AcceleratorError: CUDA error: see https://docs.nvidia.com", virtualgpu.Unsupported, "refused here", true},
		{"ModuleNotFoundError: No module named 'requests_http'", virtualgpu.Value, "", false},
		{"URLError: <urlopen error [Errno -3] Temporary failure in name resolution>", virtualgpu.Value, "no network", false},
		{"OSError: We couldn't connect to 'https://huggingface.co' to load the files", virtualgpu.Optional, "no network", false},
		{"ValueError: Version 2 of 'kernels-community/rotary' is not available in the local cache", virtualgpu.Optional, "USE_HUB_KERNELS=0", false},
		{"exit code 2", virtualgpu.Optional, "", false},
	} {
		m := &Measurement{Outcome: Failed, Error: c.failure, source: source{job: Job{DryRun: &DryRun{}}}}
		m.addDryRunNotes(run{dryRunFindings: dryRunFindings{guesses: []virtualgpu.Guess{{Kind: c.guess, What: "here"}}}})
		notes := strings.Join(m.Notes, "\n")
		if !strings.Contains(notes, c.note) || (notes == "") != (c.note == "") || m.MayHaveFailedByDryRun() != c.doubted {
			t.Errorf("%+v: notes %q", c, notes)
		}
	}
}

func TestAJobThatSendsItsModelToAWorkerIsToldWhatToChange(t *testing.T) {
	const failure = "AcceleratorError: CUDA error: operation not supported"
	m := &Measurement{Outcome: Failed, Error: failure, source: source{job: Job{DryRun: &DryRun{}}}}
	refusal := virtualgpu.Guess{Kind: virtualgpu.Unsupported, What: "cudaIpcGetMemHandle"}

	m.addDryRunNotes(run{dryRunFindings: dryRunFindings{guesses: []virtualgpu.Guess{refusal}}})

	if notes := strings.Join(m.Notes, "\n"); !strings.Contains(notes, "num_workers=0") {
		t.Errorf("notes %q", notes)
	}
}

func TestEarlyStoppingAddsTheRunThatGetsPastIt(t *testing.T) {
	findings := dryRunFindings{guesses: []virtualgpu.Guess{{Kind: virtualgpu.Number, What: "job.py:3"}}}
	if tests := findings.planTests(); len(tests) != 0 {
		t.Errorf("a job that only logs a number gets %d test runs, want none", len(tests))
	}
	findings.guesses = append(findings.guesses, virtualgpu.Guess{Kind: virtualgpu.ToTest, What: "job.py:4"})
	if tests := findings.planTests(); len(tests) != 2 {
		t.Errorf("a job that branches on one number gets %d test runs, want 2", len(tests))
	}
	findings.guesses = append(findings.guesses, virtualgpu.Guess{Kind: virtualgpu.Patience, What: "EarlyStopping"})
	if tests := findings.planTests(); len(tests) != 3 || tests[2].Values != virtualgpu.Mixed {
		t.Errorf("with early stopping it gets %d test runs, want the mixed one as the third", len(tests))
	}
}

func TestTestRunsAreRepeatedAtAnotherSizeOnlyForANewLine(t *testing.T) {
	reading := func(lines ...string) (r run) {
		for _, line := range lines {
			r.guesses = append(r.guesses, virtualgpu.Guess{Kind: virtualgpu.Number, What: line})
		}
		return r
	}
	passed := testResult{lines: reading("job.py:3", "job.py:5").listTestedLines()}
	doubted := passed
	doubted.doubts = []string{"job.py:4 allocates other sizes"}

	if !passed.coversRun(reading("job.py:5")) {
		t.Error("a line that was tested is tested again")
	}
	if passed.coversRun(reading("job.py:5", "job.py:9")) || doubted.coversRun(reading("job.py:5")) {
		t.Error("a new line, or one whose test has failed, is not tested")
	}
}
