package main

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

func TestAnEmptyValueNeverWidensAChange(t *testing.T) {
	for _, line := range []string{
		"matrix retract s --driver ''", "matrix retract s --gpu ''", "matrix retract s --cell ''", "matrix retract ''", "matrix remove ''", "matrix cancel ''",
		"matrix acknowledge --all ''", "coefficients retract --workload ''", "coefficients retract --env ''", "agents forget ''", "agents drain ''", "cluster remove ''",
	} {
		args := strings.Fields(line)
		args[len(args)-1] = ""
		if _, errs, code := fleetctl(t, args...); code != exitcode.Usage || !strings.Contains(errs, "is empty") {
			t.Errorf("%s: exit code %d, %q", line, code, errs)
		}
	}
}
