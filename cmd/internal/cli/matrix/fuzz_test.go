package matrix

import (
	"bytes"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli/clitest"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

func FuzzReport(f *testing.F) {
	seeds := []string{`{"matrix":{"id":"a-1"},"state":"settled","origin":"simulated","cells":[{"id":"c","seq_len":1,"batch":1,"driver":"d","origin":"simulated","quota_kind":"allocator","state":"settled","boundary_bytes":2097152}]}`}
	clitest.FuzzReader(f, seeds, func(t *testing.T, text []byte) error {
		r, err := (&app{App: clitest.App(bytes.NewReader(text))}).readReport("-")
		if err != nil || len(r.Cells) > 20 {
			return err
		}
		side := diff.Side{Name: "stdin", Report: r, Driver: r.Cells[0].Driver}
		_, err = diff.Sweeps(side, side, diff.Options{Margin: 16 * proto.MiB, Confidence: 0.95})
		return exitcode.WrongInput(err)
	})
}
