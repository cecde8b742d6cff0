package fit

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/cli/tablefit"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
)

// accountsOf takes apart every fitted run of a table. It returns a list for each group and target, and none is empty.
func accountsOf(all []tablefit.GroupFit) (tables [][]tablefit.Account, err error) {
	for _, g := range all {
		for _, c := range g.Coefficients {
			var m fit.Model
			if err := json.Unmarshal(c.Model, &m); err != nil {
				return nil, fmt.Errorf("read the model of %s: %w", c.Target, err)
			}
			var runs []tablefit.Account
			for _, r := range g.Fitted() {
				if a, ok := m.Account(r.Point); ok {
					runs = append(runs, tablefit.Account{Group: c.Group, Target: c.Target, Account: a})
				}
			}
			tables = append(tables, runs)
		}
	}
	return tables, nil
}

// writeAccounts shows the runs of one group and target in whole bytes, with the terms that come to something in any.
func writeAccounts(w io.Writer, runs []tablefit.Account) {
	fmt.Fprintf(w, "%s, %s: breakdown in bytes\n", tablefit.GroupLabel(runs[0].Group), runs[0].Target)
	header, sign := []string{"  LENGTH", "BATCH", "MEASURED"}, "= "
	var used []int // places among the parts, which are those of one model in every run
	for i, part := range runs[0].Parts {
		if slices.ContainsFunc(runs, func(a tablefit.Account) bool { return a.Parts[i].Bytes != 0 }) {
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
