package main

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// Both tables are of a model that pads its input to 256, 384, 512, 768 or 1024 tokens, so 600 takes 15.95 GiB.
const (
	runsWithinSteps = "tokens,peak_reserved_gib\n50,10.47\n100,10.46\n200,10.51\n300,11.45\n500,12.70\n" +
		"750,15.95\n1000,20.23\n"
	runsAtSteps = "tokens,peak_reserved_gib\n256,10.51\n384,11.45\n512,12.70\n768,15.95\n1024,20.23\n"
	paddedPeak  = int64(16333 * proto.MiB)
)

func TestPredictCoversPaddingThatTheRunsShow(t *testing.T) {
	_, file, _ := fitRuns(t, writeFile(t, "runs.csv", runsWithinSteps))
	if got := forecastOf(t, file, "--seq-len", "600").Reserved; got.Hi < paddedPeak {
		t.Errorf("the interval ends below the run at 750: %+v", got)
	}
	if got := forecastOf(t, file, "--seq-len", "500").Reserved; got.Hi >= paddedPeak {
		t.Errorf("a measured length is taken for the next: %+v", got)
	}
}

func TestPredictWarnsOfPaddingThatTheRunsHide(t *testing.T) {
	runs := writeFile(t, "runs.csv", runsAtSteps)
	_, file, _ := fitRuns(t, runs)
	got := forecastOf(t, file, "--seq-len", "600").Reserved
	if got.IfPadded.SeqLen != 768 || got.IfPadded.Hi < paddedPeak || got.Hi >= paddedPeak {
		t.Errorf("got %+v, want the curve's interval, and the run at 768 beside it", got)
	}
	if _, stderr, _ := fleetctl(t, "fit", "predict", file, "--seq-len", "600"); !strings.Contains(stderr, "pads") {
		t.Errorf("no warning in %q", stderr)
	}
	_, file, _ = fitRuns(t, runs, "--workload", "esmfold")
	if _, stderr, _ := fleetctl(t, "fit", "predict", file, "--seq-len", "600"); strings.Contains(stderr, "pads") {
		t.Errorf("ESMFold does not pad: %q", stderr)
	}
}
