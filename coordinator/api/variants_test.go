package api_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/formula"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// A client must not get the formula of the smaller variant just because the larger one has none.
func TestClientsMustNameAVariant(t *testing.T) {
	c := newCluster(t)
	server := c.serve("n1", nil)
	variant := func(stem string) proto.Workload {
		return proto.Workload{Name: "esmfold", Params: map[string]string{"recycles": "1", "stem": stem}}
	}
	cellOf := func(stem string) proto.Cell {
		return cell(64, func(c *proto.Cell) { c.Workload = variant(stem) })
	}
	commit := func(stem string) {
		task := c.record(proto.OriginMeasured, cellOf(stem), proto.Digest(strings.Repeat("a", 64)))
		record := c.machine.View().Records.Get(registry.KeyOfTask(task.ID))
		reserve := proto.Coefficients{
			Group: record.Group(), QuotaKind: proto.QuotaAllocator, Origin: proto.OriginMeasured,
			Target: proto.TargetReserve, Terms: []proto.Term{{Name: "fixed", Value: 100}},
			Domain: proto.Domain{SeqLen: proto.Range{64, 64}, Batch: proto.Range{1, 1}},
		}
		c.apply(registry.Command{SetCoefficients: &registry.SetCoefficients{
			Key: registry.KeyOf(reserve), Models: []proto.Coefficients{reserve}, Evidence: []proto.TaskID{task.ID},
			OneSeries: true,
		}})
	}
	client := formula.Client{Servers: server.URL}
	wantRefusals := func(inGo, inPython string) {
		t.Helper()
		_, err := client.Fetch(t.Context(), formula.Query{})
		if !errors.Is(err, formula.ErrAmbiguous) || !strings.Contains(err.Error(), inGo) {
			t.Errorf("Go says %v", err)
		}
		out, _ := python(t, "-c", `
import sys, oomfleet
fleet = oomfleet.Fleet(sys.argv[1])
fleet.formula(param={"stem": "bfloat16"})
try:
    fleet.formula()
except oomfleet.Refused as e:
    print(e.code, e)`, server.URL).Output()
		if !strings.HasPrefix(string(out), "ambiguous ") || !strings.Contains(string(out), inPython) {
			t.Errorf("Python says %s", out)
		}
		if _, err := client.Fetch(t.Context(),
			formula.Query{Params: map[string]string{"stem": "bfloat16"}}); err != nil {
			t.Error(err)
		}
	}
	c.addSweep("stems", proto.OriginMeasured, cellOf("bfloat16"), cellOf("float32"))
	commit("bfloat16")
	wantRefusals("(stem=bfloat16; stem=float32)", "(stem=bfloat16; stem=float32)")
	commit("float32")
	wantRefusals("(params [stem:bfloat16]) and (params [stem:float32])",
		"(param stem bfloat16) and (param stem float32)")
}
