package jobspec

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/test/paramtest"
	"github.com/oomfleet/oomfleet/proto"
)

func TestAParameterAddsNoRowOrColumnToASlurmTable(t *testing.T) {
	write := func(t *rapid.T, w proto.Workload) string {
		table := NewSlurmTable(SlurmHeader{From: 30, To: 30})
		options := Options{Format: Slurm, Card: cards.Card{Usable: 4000 * proto.MiB}}
		options.Reporting = &Reporting{Params: w.WithoutVersion().Params}
		answer := ofCap(func(r *result) {
			r.Workload = w.Name
			r.Params = w.Params
		})
		if !table.AddAnswer("30", answer, options) {
			t.Fatal(table.FirstRefusal)
		}
		return table.String()
	}
	separatorsOf := func(table string) string {
		return strings.Map(func(r rune) rune {
			if r < ' ' {
				return r
			}
			return -1
		}, table)
	}
	rapid.Check(t, func(t *rapid.T) {
		w := paramtest.Workload().Draw(t, "workload")
		got := write(t, w)
		shown := OneLine("model=" + w.Params["model"])
		w.Params["model"] = "plain"
		if separatorsOf(got) != separatorsOf(write(t, w)) || !strings.Contains(got, shown) {
			t.Fatalf("got %q", got)
		}
	})
}
