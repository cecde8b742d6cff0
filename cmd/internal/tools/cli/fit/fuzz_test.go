package fit

import (
	"bytes"
	"io"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/cli/clitest"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

func FuzzCoefficients(f *testing.F) {
	model := `{"target":"process","terms":[{"name":"weights","value":5,"unit":"bytes","lo":4,"hi":6}]`
	seeds := []string{`{"coefficients":[{"target":"reserved","terms":[{"name":"BL","value":5,"lo":4,"hi":6}],"domain":{"seq_len":[1,900],"batch":[1,2]}}]}`,
		`{"coefficients":[` + model + `,"domain":{"seq_len":[1,9],"batch":[1,1]},"model":` + model + `,"domain":{"seq_len":[1,9],"batch":[1,1]},` +
			`"components":[{"sets":[{"names":["weights"],"values":[5],"cov":[[1]],"dof":2}]}]}}]}`}
	clitest.FuzzReader(f, seeds, func(t *testing.T, text []byte) error {
		all, err := (&app{clitest.App(bytes.NewReader(text))}).readCoefficients("-")
		if err != nil {
			return err
		}
		group, err := (&groupChoice{}).pick(all)
		if err != nil {
			return exitcode.WrongInput(err)
		}
		d, err := predict(group, predictFlags{seqLen: 300, batch: 1, extrapolate: true})
		if err != nil {
			return exitcode.WrongInput(err)
		}
		for _, p := range []*Forecast{d.Allocated, d.Reserved, d.Process} {
			if p != nil && (p.Value < 0 || p.Lo > p.Value || p.Value > p.Hi) {
				t.Errorf("it predicts %+v", *p)
			}
		}
		return cli.WriteJSON(io.Discard, d)
	})
}
