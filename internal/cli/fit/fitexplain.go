package fit

import (
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"slices"

	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/proto"
)

// account is one fitted run's peak taken apart: parts and remainder add up to
// what was measured, to the byte.
type account struct {
	Group  proto.Group `json:"group"`
	Target string      `json:"target"`
	fit.Account
}

// accountsOf takes apart every fitted run of a table, by group and target.
func accountsOf(all []groupFit) ([]account, error) {
	var out []account
	for _, g := range all {
		for _, c := range g.coefficients {
			var m fit.Model
			if err := json.Unmarshal(c.Model, &m); err != nil {
				return nil, fmt.Errorf("read the model of %s: %w", c.Target, err)
			}
			for _, r := range g.Fitted() {
				if a, ok := m.Account(r.Point); ok {
					out = append(out, account{c.Group, c.Target, a})
				}
			}
		}
	}
	return out, nil
}

// writeAccounts shows a table for each group and target, in whole bytes.
func writeAccounts(w io.Writer, all []account) {
	for len(all) > 0 {
		n := 1
		for n < len(all) && all[n].Target == all[0].Target && reflect.DeepEqual(all[n].Group, all[0].Group) {
			n++
		}
		fmt.Fprintf(w, "%s, %s: breakdown in bytes\n", GroupLabel(all[0].Group), all[0].Target)
		used := usedTerms(all[:n])
		header := []string{"  LENGTH", "BATCH", "MEASURED"}
		sign := "= "
		for _, name := range append(used, "REMAINDER") {
			header = append(header, sign+name)
			sign = "+ "
		}
		t := cli.NewTable(w, header...)
		for _, a := range all[:n] {
			row := []string{fmt.Sprintf("  %d", a.SeqLen), fmt.Sprint(a.Batch), fmt.Sprint(a.Measured)}
			for _, name := range used {
				row = append(row, fmt.Sprint(a.part(name)))
			}
			t.Row(append(row, fmt.Sprint(a.Remainder))...)
		}
		t.Flush()
		if all = all[n:]; len(all) > 0 {
			fmt.Fprintln(w)
		}
	}
}

// part is what a term comes to; 0 for one that the model has not.
func (a account) part(name string) int64 {
	for _, p := range a.Parts {
		if p.Name == name {
			return p.Bytes
		}
	}
	return 0
}

// usedTerms are the terms that come to something in any of the runs.
func usedTerms(all []account) (names []string) {
	for _, p := range all[0].Parts {
		if slices.ContainsFunc(all, func(a account) bool { return a.part(p.Name) != 0 }) {
			names = append(names, p.Name)
		}
	}
	return names
}
