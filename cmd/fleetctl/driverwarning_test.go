//go:build long

package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

// checkOneWarningPerDriver is part of TestTour, whose demo has never run under driver 590.44.
func checkOneWarningPerDriver(t *testing.T) {
	table := filepath.Join(t.TempDir(), "esmfold.tsv")
	estimate := []string{"--origin=simulated", "--driver=all,590.44", "--allow-untrusted"}
	for name, args := range map[string][]string{
		"quota":  {"quota", "recommend", "--seq-len=300"},
		"get":    {"coefficients", "get", "--env=none", "--chunk-size=0"},
		"export": {"coefficients", "export", "--env=none", "--chunk-size=0", "--format=csv"},
		"table":  {"slurm", "table", "--from=300", "--to=301", "--output", table},
	} {
		out, errs, code := fleetctl(t, append(args, estimate...)...)
		if code != exitcode.OK {
			t.Fatalf("%s: exit code %d: %s", name, code, errs)
		}
		unwrapped := strings.Join(strings.Fields(out+errs), " ")
		if warnings := strings.Count(unwrapped, "under driver 590.44"); warnings != 1 {
			t.Errorf("%s warns %d times: %s%s", name, warnings, out, errs)
		}
		if strings.Contains(unwrapped, "no formulas of its own") {
			t.Errorf("%s repeats its warning in other words: %s", name, errs)
		}
	}

	_, errs, _ := fleetctl(t, append([]string{"coefficients", "export"}, estimate...)...)
	if !strings.Contains(errs, "driver 590.44: this may not hold") {
		t.Errorf("an answer for several settings does not say which lack the driver: %s", errs)
	}
}
