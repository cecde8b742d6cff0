package web_test

import (
	"encoding/csv"
	"fmt"
	"html"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/oomfleet/oomfleet/internal/test/paramtest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

func TestAParameterStaysTextInPagesTablesAndFileNames(t *testing.T) {
	n := newNode(t, false)
	sweeps := 0
	rapid.Check(t, func(t *rapid.T) {
		sweeps++
		c := cell(sweeps)
		c.Workload = paramtest.Workload().Draw(t, "workload")
		value := c.Workload.Params["model"]
		id := fmt.Sprint("s", sweeps)
		n.add(proto.MatrixID(id), id, c)
		page := n.ask("GET", "/sweeps/"+id, "", nil).body
		isMarkup := strings.Contains(value, "<") && strings.Contains(page, c.Workload.String())
		if isMarkup || !strings.Contains(html.UnescapeString(page), c.Workload.String()) {
			t.Fatalf("%q is not shown as text:\n%s", value, page)
		}
		table := n.ask("GET", "/sweeps/"+id+"?format=csv", "", nil)
		rows, err := csv.NewReader(strings.NewReader(table.body)).ReadAll()
		if err != nil || len(rows) != 2 || slices.ContainsFunc(rows[1], paramtest.IsFormula) {
			t.Fatalf("got %q, %v", rows, err)
		}
		if got := rows[1][slices.Index(rows[0], "params")]; got != "model="+value {
			t.Fatalf("the parameters are %q", got)
		}
		if got := table.header.Get("Content-Disposition"); got != `attachment; filename="oomfleet-sweep-`+id+`.csv"` {
			t.Fatalf("the file is %s", got)
		}
		if name := string(c.ID()); !trace.ValidKey(name) || strings.Contains(name, "/") {
			t.Fatalf("the cell's id %q cannot name a file", name)
		}
	})
}
