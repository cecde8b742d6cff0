package apiserver_test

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
		_, err := client.Fetch(t.Context(), formula.Query{AllowUntrusted: true})
		if !errors.Is(err, formula.ErrAmbiguous) || !strings.Contains(err.Error(), inGo) {
			t.Errorf("Go says %v", err)
		}
		out, _ := python(t, "-W", "ignore", "-c", `
import sys, oomfleet
fleet = oomfleet.Fleet(sys.argv[1], allow_untrusted=True)
fleet.formula(param={"stem": "bfloat16"})
try:
    fleet.formula()
except oomfleet.Refused as e:
    print(e.code, e)`, server.URL).Output()
		if !strings.HasPrefix(string(out), "ambiguous ") || !strings.Contains(string(out), inPython) {
			t.Errorf("Python says %s", out)
		}
		if _, err := client.Fetch(t.Context(),
			formula.Query{Params: map[string]string{"stem": "bfloat16"}, AllowUntrusted: true}); err != nil {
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

func TestPythonsTrueFindsAMatrixsTrue(t *testing.T) {
	for _, spelling := range []string{"true", "True"} {
		c := newCluster(t)
		job := proto.Workload{Name: "mine:train", Params: map[string]string{"amp": spelling}}
		var row []proto.Cell
		for _, length := range []int{64, 128, 192, 256} {
			row = append(row, cell(length, func(c *proto.Cell) { c.Workload = job }))
		}
		c.addSweep("amp", proto.OriginMeasured, row...)
		for _, each := range row {
			c.record(proto.OriginMeasured, each, proto.Digest(strings.Repeat("a", 64)))
			c.settle(proto.OriginMeasured, each, registry.Settlement{State: proto.CellCertified,
				Boundary: proto.Boundary{Boundary: 8 * proto.GiB, LowestPass: 8 * proto.GiB, BandsKnown: true}})
		}
		c.fit(proto.OriginMeasured, row...)
		out, err := python(t, "-W", "ignore", "-c", `
import sys, oomfleet
fleet = oomfleet.Fleet(sys.argv[1])
for amp in True, False:
    print("found" if fleet.coefficients(param={"amp": amp})["coefficients"] else "none")
    try:
        print(fleet.quota(64, workload="mine:train", param={"amp": amp})["params"]["amp"])
    except oomfleet.Refused as e:
        print(e)`, c.serve("n1", nil).URL).Output()
		isFound := strings.HasPrefix(string(out), "found\n"+spelling+"\nnone\n")
		if err != nil || !isFound || !strings.Contains(string(out), "with amp=false") {
			t.Errorf("%s: got %s, %v", spelling, out, err)
		}
	}
}
