package tablefit

import (
	"io"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli/clitest"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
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
		groups, err := groupRuns(io.Discard, []byte(text), "stdin", Labels{})
		if clitest.Refused(t, len(text), err) || len(groups[0].Rows) > 6 { // to fit takes long, and has nothing more to read
			return
		}
		fits, err := Fit(io.Discard, []byte(text), "stdin", Labels{})
		if clitest.Refused(t, len(text), err) {
			return
		}
		all := CoefficientsOf(fits)
		for _, c := range all {
			if m, err := formulaset.CurveOf(c); err != nil {
				t.Errorf("it is fitted and cannot be asked: %v", err)
			} else if p := m.Predict(c.Domain.SeqLen[0], c.Domain.Batch[0]); p.Value < 0 || p.Lo > p.Value || p.Value > p.Hi || !p.InDomain {
				t.Errorf("it is fitted and predicts %+v", p)
			}
		}
	})
}
