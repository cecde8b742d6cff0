package fit

import (
	"bytes"
	"io"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/cli/clitest"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

// FuzzFitRuns: whatever the bytes, rows that can be fitted or a sentence; and what
// is fitted can be asked.
func FuzzFitRuns(f *testing.F) {
	f.Add("seq_len,batch,peak_reserved_gb\n128,1,18.0\n256,1,19.5\n384,1,22\n")
	f.Add("seq_len,batch,chunk_size,env,weights_mib,peak_allocated_mib,process_mib,source\n#x\n8,2,64,A=1 B=2,900,1000.5,2000,\"a\"\"b\"\n")
	f.Add(`{"seq_len":128,"batch":1,"peak_reserved_bytes":9000000000,"weights_bytes":8000000000}` + "\n" +
		`{"seq_len":256,"batch":1,"peak_reserved_bytes":9900000000,"env":{"A":"1"},"cap_kind":"none"}`)
	f.Add("seq_len,batch,peak_reserved_gb\n0,x,-3\n1,1,18700\n1,2\n1,1,NaN\n")
	f.Fuzz(func(t *testing.T, text string) {
		groups, err := (&app{clitest.App(nil)}).groupRuns([]byte(text), "stdin", importLabels{})
		if clitest.Refused(t, len(text), err) || len(groups[0].Rows) > 6 { // to fit takes long, and has nothing more to read
			return
		}
		fits, err := (&app{clitest.App(nil)}).fitTable([]byte(text), "stdin", importLabels{})
		if clitest.Refused(t, len(text), err) {
			return
		}
		all := coefficientsOf(fits)
		for _, c := range all {
			if m, err := quota.ModelOf(c); err != nil {
				t.Errorf("it is fitted and cannot be asked: %v", err)
			} else if p := m.Predict(c.Domain.SeqLen[0], c.Domain.Batch[0]); p.Value < 0 || p.Lo > p.Value || p.Value > p.Hi || !p.InDomain {
				t.Errorf("it is fitted and predicts %+v", p)
			}
		}
	})
}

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

func FuzzImport(f *testing.F) {
	seeds := []string{`{"coefficients":[{"origin":"measured"}]}`, "seq_len,batch,peak_reserved_mib\n1,1,2\n2,1,3\n3,1,4\n"}
	clitest.FuzzReader(f, seeds, func(t *testing.T, text []byte) error {
		models, err := (&app{clitest.App(bytes.NewReader(text))}).readImport("-", importLabels{})
		for _, m := range models {
			if m.Origin != proto.OriginImported {
				t.Errorf("imported as %s", m.Origin)
			}
		}
		return err
	})
}
