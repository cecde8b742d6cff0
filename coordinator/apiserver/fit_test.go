package apiserver_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/formula"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const twoPhases = `{"uncertain_overhead": true, "fit": {"weights_bytes": 200, "max_error": 0.003,
	"domain": {"seq_len": [10, 100], "batch": [1, 2]},
	"phases": [{"name": "optimizer step", "terms": [{"bytes": 1000}]},
		{"terms": [{"bytes": 600}, {"bytes": 3, "batch_power": 1},
			{"bytes": 10.125, "batch_power": 1, "length_power": 2, "length_step": 16}]}]}}`

// serveTwoPhases returns the address of a coordinator that has a reserve, and a fit that no single sum describes.
func serveTwoPhases(t *testing.T) string {
	reserve := proto.Coefficients{
		Group:     proto.Group{Workload: proto.Workload{Name: "esmfold"}, GPU: "NVIDIA H200", Driver: "1.1"},
		QuotaKind: proto.QuotaAllocator, Origin: proto.OriginMeasured, Target: proto.TargetReserve,
		Terms:  []proto.Term{{Name: "fixed", Value: 5000}, {Name: "context", Value: float64(proto.MiB)}},
		Domain: proto.Domain{SeqLen: proto.Range{10, 100}, Batch: proto.Range{1, 2}},
		Model:  []byte(passedModel),
	}
	peak := reserve
	peak.Target = "allocated"
	peak.Terms = []proto.Term{{Name: "weights", Value: 1100}}
	peak.Model = json.RawMessage(twoPhases)
	c := newCluster(t)
	set := &registry.SetCoefficients{Key: registry.KeyOf(peak), Models: []proto.Coefficients{peak, reserve}}
	c.apply(registry.Command{SetCoefficients: set})
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	return c.serve("n1", nil).URL
}

func TestBothClientsEvaluateTheFit(t *testing.T) {
	servers := serveTwoPhases(t)
	f, err := formula.Client{Servers: servers}.Fetch(t.Context(), formula.Query{})
	if err != nil {
		t.Fatal(err)
	}
	small, _ := f.Fit.TensorBytes(47, 1)
	large, _ := f.Fit.TensorBytes(95, 2)
	whole, _ := f.Fit.Bytes(95, 2)
	_, err = f.Fit.Bytes(101, 1)
	inGo := fmt.Sprintln(f.Fit.Weights, small, large, whole-f.Fit.Context, errors.Is(err, formula.ErrOutsideDomain))
	inPython, err := python(t, "-W", "ignore", "-c", `
import sys
from oomfleet import Fleet, Refused
fit = Fleet(sys.argv[1]).formula().fit
try:
    fit.bytes(101)
except Refused as e:
    print(fit.weights_bytes, fit.tensor_bytes(47), fit.tensor_bytes(95, 2), fit.bytes(95, 2) - fit.context_bytes,
          e.code == "outside_domain")
`, servers).Output()
	const want = "200 1000 1113 1113 true\n" // 600 + 3*2 + 10.125*2*5^2, rounded up
	if inGo != want || strings.ToLower(string(inPython)) != want || f.Fit.Context == 0 {
		t.Errorf("Go says %q and Python %q (%v), want %q", inGo, inPython, err, want)
	}
}

// The class Int64 overflows as NumPy's integers do.
func TestPythonEvaluatesAFitAtTheLargestSize(t *testing.T) {
	out, err := python(t, "-c", `
import ctypes, oomfleet
class Int64(int):
    def __floordiv__(self, other): return Int64(int(self) // other)
    def __pow__(self, power): return ctypes.c_int64(int(self) ** power).value
terms = [{"bytes": 2.0**-50, "batch_power": 1, "length_power": 3}]
domain = {"seq_len": [1, 2**22], "batch": [1, 2**16]}
fit = oomfleet.Fit({"max_error": 0, "domain": domain, "phases": [{"terms": terms}]})
print(fit.tensor_bytes(Int64(2**22), Int64(2**16)))`).Output()
	if want := "4294967296\n"; err != nil || string(out) != want {
		t.Errorf("got %q, want %q: %v", out, want, err)
	}
}
