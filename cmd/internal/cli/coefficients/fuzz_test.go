package coefficients

import (
	"bytes"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli/clitest"
	"github.com/oomfleet/oomfleet/cmd/internal/cli/tablefit"
	"github.com/oomfleet/oomfleet/proto"
)

func FuzzImport(f *testing.F) {
	seeds := []string{`{"coefficients":[{"origin":"measured"}]}`, "seq_len,batch,peak_reserved_mib\n1,1,2\n2,1,3\n3,1,4\n"}
	clitest.FuzzReader(f, seeds, func(t *testing.T, text []byte) error {
		models, err := (&app{clitest.App(bytes.NewReader(text))}).readImport("-", tablefit.Labels{})
		for _, m := range models {
			if m.Origin != proto.OriginImported {
				t.Errorf("imported as %s", m.Origin)
			}
		}
		return err
	})
}
