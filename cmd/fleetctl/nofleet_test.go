package main

import (
	"bytes"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

func TestFormulasAndSweepsNeedAFleet(t *testing.T) {
	for _, command := range []string{"coefficients get", "coefficients export", "matrix list"} {
		var out bytes.Buffer
		code := program().Run(t.Context(), strings.Fields(command+" --server none"), cli.Streams{Out: &out, Err: &out})
		if code != exitcode.Usage || !strings.Contains(out.String(), "needs a fleet") {
			t.Errorf("%s ends with %d: %s", command, code, &out)
		}
	}
}
