package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// The last digits of the two caps of serveCaps, which are the same in JSON and in the CSV's notation.
const trustedCap, untrustedCap = "123456789", "987654321"

// serveCaps serves a fleet whose cap has a trusted piece for the lengths 128 to 384, and an untested one below those.
func serveCaps(t *testing.T) {
	t.Helper()
	w := quotatest.NewMeasured(t, traceDir)
	w.SettlePredicted()
	for _, key := range w.View().GroupKeys() {
		set := w.View().Coefficients[key]
		trusted := proto.Coefficients{
			Group: set.Models[0].Group, QuotaKind: key.QuotaKind, Origin: key.Origin, Target: proto.TargetCap,
			Terms:  []proto.Term{{Name: "fixed", Value: 13_123456789}},
			Domain: proto.Domain{SeqLen: proto.Range{128, 384}, Batch: proto.Range{1, 1}},
			Model:  []byte(`{"checked": {"runs": 3}}`),
		}
		untrusted := trusted
		untrusted.Terms = []proto.Term{{Name: "fixed", Value: 7_987654321}}
		untrusted.Domain.SeqLen = proto.Range{64, 127}
		models := append(slices.Clone(set.Models), untrusted, trusted)
		w.Apply(registry.Command{
			SetCoefficients: &registry.SetCoefficients{Key: key, Evidence: set.Evidence, Models: models},
		})
	}
	node := alone{World: w}
	serve(t, apiserver.Deps{ID: "a", Sweeps: node, Registry: node, Traces: w, Agents: node})
}

// pullCaps runs a command of the group coefficients for one job's cap.
func pullCaps(t *testing.T, line string) (stdout, stderr string, code int) {
	t.Helper()
	const job = " --target=cap --env=none --chunk-size=0 --driver=" + quotatest.Driver
	return fleetctl(t, strings.Fields("coefficients "+line+job)...)
}

func TestAListNamesThePiecesThatItLeavesOut(t *testing.T) {
	serveCaps(t)
	for _, line := range []string{"export", "export --format=csv", "get --json"} {
		out, errs, code := pullCaps(t, line)
		if code != exitcode.Partial || !strings.Contains(out, trustedCap) || strings.Contains(out, untrustedCap) {
			t.Errorf("%s: exit code %d: %s%s", line, code, out, errs)
		}
		for _, words := range []string{"warning: left out esmfold", "64 to 127", "1 piece", "--allow-untrusted"} {
			if !strings.Contains(errs, words) {
				t.Errorf("%s: no %q in %s", line, words, errs)
			}
		}

		out, errs, code = pullCaps(t, line+" --allow-untrusted")
		if code != exitcode.OK || !strings.Contains(out, untrustedCap) || strings.Contains(errs, "left out") {
			t.Errorf("%s --allow-untrusted: exit code %d: %s%s", line, code, out, errs)
		}
	}
}

func TestAnExportReplacesItsFileUnlessItIsRefused(t *testing.T) {
	const old = `{"coefficients": [{"target": "cap", "terms": [{"name": "fixed", "value": 1}]}]}`
	file := filepath.Join(t.TempDir(), "caps.json")
	export := func() (written string, code int) {
		if err := os.WriteFile(file, []byte(old), 0o600); err != nil {
			t.Fatal(err)
		}
		_, _, code = pullCaps(t, "export -o "+file)
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		return string(text), code
	}

	serveCaps(t)
	written, code := export()
	if code != exitcode.Partial || !strings.Contains(written, trustedCap) || strings.Contains(written, untrustedCap) {
		t.Errorf("with a piece left out: exit code %d, and the file is %s", code, written)
	}

	serveDoubtfulCap(t, "no run has tested it")
	if written, code := export(); code != exitcode.Usage || written != old {
		t.Errorf("with no piece left: exit code %d, and the file is %s", code, written)
	}
}

// serveDoubtfulCap answers as a coordinator of release 0.14.0 does, with a cap that is not trusted for a reason.
func serveDoubtfulCap(t *testing.T, reason string) {
	t.Helper()
	reasons := []proto.Reason{{Code: "untested", Level: proto.LevelUnchecked, Message: reason}}
	list := api.CoefficientList{Reasons: reasons, Coefficients: []proto.Coefficients{
		{Origin: proto.OriginMeasured, Target: proto.TargetCap, Trusted: new(false), Reasons: reasons},
	}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if err := json.NewEncoder(w).Encode(list); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	t.Setenv("OOMFLEET_SERVER", server.URL)
}

func TestARefusalCannotSteerTheTerminal(t *testing.T) {
	serveDoubtfulCap(t, "the job has changed on \x1b[2Jgpu-01")
	for _, line := range []string{"export", "export --strict", "get --json"} {
		_, errs, _ := pullCaps(t, line)
		if !strings.Contains(errs, "gpu-01") || strings.Contains(errs, "\x1b") {
			t.Errorf("%s says %q", line, errs)
		}
	}
}

func TestStrictEndsWith3WhereverAPieceIsNotTrusted(t *testing.T) {
	serveCaps(t)
	for line, want := range map[string]int{
		"get --strict --seq-len=256":            exitcode.OK,
		"get --strict --seq-len=256 --json":     exitcode.OK,
		"get --seq-len=100 --json":              exitcode.Usage,
		"get --strict --seq-len=100":            exitcode.Partial,
		"get --strict --seq-len=100 --json":     exitcode.Partial,
		"get --strict --json":                   exitcode.Partial,
		"get --strict --json --allow-untrusted": exitcode.Partial,
		"export --strict":                       exitcode.Partial,
		"export --strict --allow-untrusted":     exitcode.Partial,
	} {
		if out, errs, code := pullCaps(t, line); code != want {
			t.Errorf("%s: exit code %d, want %d: %s%s", line, code, want, out, errs)
		}
	}
}
