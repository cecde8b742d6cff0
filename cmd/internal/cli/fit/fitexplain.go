package fit

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/proto"
)

// account is one fitted run's peak taken apart: parts and remainder add up to
// what was measured, to the byte.
type account struct {
	Group  proto.Group `json:"group"`
	Target string      `json:"target"`
	fit.Account
}

// accountsOf takes apart every fitted run of a table. It returns a list for each group and target, and none is empty.
func accountsOf(all []groupFit) (tables [][]account, err error) {
	for _, g := range all {
		for _, c := range g.coefficients {
			var m fit.Model
			if err := json.Unmarshal(c.Model, &m); err != nil {
				return nil, fmt.Errorf("read the model of %s: %w", c.Target, err)
			}
			var runs []account
			for _, r := range g.Fitted() {
				if a, ok := m.Account(r.Point); ok {
					runs = append(runs, account{c.Group, c.Target, a})
				}
			}
			tables = append(tables, runs)
		}
	}
	return tables, nil
}

// writeAccounts shows the runs of one group and target in whole bytes, with the terms that come to something in any.
func writeAccounts(w io.Writer, runs []account) {
	fmt.Fprintf(w, "%s, %s: breakdown in bytes\n", GroupLabel(runs[0].Group), runs[0].Target)
	header, sign := []string{"  LENGTH", "BATCH", "MEASURED"}, "= "
	var used []int // places among the parts, which are those of one model in every run
	for i, part := range runs[0].Parts {
		if slices.ContainsFunc(runs, func(a account) bool { return a.Parts[i].Bytes != 0 }) {
			used, header, sign = append(used, i), append(header, sign+part.Name), "+ "
		}
	}
	t := cli.NewTable(w, append(header, sign+"REMAINDER")...)
	for _, a := range runs {
		row := []string{fmt.Sprintf("  %d", a.SeqLen), fmt.Sprint(a.Batch), fmt.Sprint(a.Measured)}
		for _, i := range used {
			row = append(row, fmt.Sprint(a.Parts[i].Bytes))
		}
		t.Row(append(row, fmt.Sprint(a.Remainder))...)
	}
	t.Flush()
}
