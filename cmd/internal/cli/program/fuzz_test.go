package program

import (
	"bytes"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli/clitest"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

func FuzzProgram(f *testing.F) {
	seeds := []string{`{"version":1,"programs":{"version":1,"pieces":[{"seq_len":[1,1],"batch":[1,1],"tested":["untested","untested"],"recorded":[[1,1]],"streams":[0],"sizes":[{"terms":{"BL":"512"}}],"steps":"YmAABAAA//8="}]}}`}
	clitest.FuzzReader(f, seeds, func(t *testing.T, text []byte) error {
		p, err := (&app{clitest.App(bytes.NewReader(text))}).readModel("-")
		if err != nil {
			return exitcode.WrongInput(err)
		}
		for _, d := range p.Family.Domains() {
			if _, err := p.Family.At(d.SeqLenFrom, d.BatchFrom, d.Chunk); err != nil {
				return exitcode.WrongInput(err)
			}
		}
		return nil
	})
}
