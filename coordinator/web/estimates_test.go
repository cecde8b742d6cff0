package web_test

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// These fleets are simulated, and their coordinators give such amounts only to those who name that origin.

func TestAnEstimateComesUnderItsWarningAndWithoutALineToPaste(t *testing.T) {
	const (
		line       = "fleetctl run"
		home       = "/?seq_len=384"
		ofEstimate = "Trusted: no"
	)
	f := newHealthyFleet(t)
	key := registry.Key{Origin: proto.OriginSimulated, Cell: quotatest.Cell(384, 1, 0).ID()}
	run := "/runs/" + string(f.View().Records.Get(key).Recording().Trace.Digest)
	f.shows(home, "Cap for PyTorch", line)
	if page := f.shows(run, "Recommended cap"); strings.Contains(page, ofEstimate) {
		t.Error("a trusted cap is called an estimate")
	}

	unswept := registry.Sighting{
		ID: "sim-new", Host: "node-new", Origin: proto.OriginSimulated, Online: true, Seen: f.now,
		Stack: proto.Stack{GPU: oldH200.gpu, Driver: "600.1"},
	}
	f.apply(registry.Command{UpdateInventory: &registry.UpdateInventory{Seen: []registry.Sighting{unswept}}})
	if page := f.shows(home, `id="need"`, ofEstimate, "600.1", "Cap for PyTorch"); strings.Contains(page, line) {
		t.Errorf("an estimate comes with %s", line)
	}
	f.shows(run, "Recommended cap", ofEstimate, "600.1")
}

// commitCaps commits a piece of a cap for each verdict, from batch 1 on. The piece of batch B is B GiB.
func (n *node) commitCaps(verdicts ...string) {
	var pieces []proto.Coefficients
	for i, verdict := range verdicts {
		pieces = append(pieces, proto.Coefficients{
			Origin: proto.OriginSimulated, QuotaKind: proto.QuotaAllocator, Target: proto.TargetCap,
			Group:  proto.Group{Workload: proto.Workload{Name: "job"}, GPU: "NVIDIA H200", Driver: "580.1"},
			Domain: proto.Domain{SeqLen: proto.Range{1, 100}, Batch: proto.Range{i + 1, i + 1}},
			Terms:  []proto.Term{{Name: "fixed", Value: float64(i+1) * float64(proto.GiB)}},
			Model:  []byte(`{"checked": {"runs": 1, "verdict": "` + verdict + `"}}`),
		})
	}
	set := &registry.SetCoefficients{Key: registry.KeyOf(pieces[0]), Models: pieces}
	n.apply(registry.Command{SetCoefficients: set})
}

func TestOnlyTrustedPiecesOfAFormulaCanBePulled(t *testing.T) {
	const warning = "These numbers may be too low"
	n := newNode(t, false)
	readRows := func() []string {
		return strings.Split(strings.TrimSpace(n.shows("/coefficients?format=csv")), "\n")[1:]
	}

	n.commitCaps(proto.CheckPassed, proto.CheckUntested)
	n.shows("/coefficients", warning, `"sum own">1024<`, `"sum">2048<`, "curl -s", "origin=simulated")
	if rows := readRows(); len(rows) != 1 || !strings.HasSuffix(rows[0], ",cap,1,100,1,1,1,passed,true,") {
		t.Errorf("the CSV has the rows %q", rows)
	}
	table := n.ask("GET", n.followOption("/coefficients", "group", "job · NVIDIA H200 · driver")+"&format=csv", "", nil)
	name := table.header.Get("Content-Disposition")
	if !strings.HasSuffix(table.body, ",true,1\n") || !strings.HasSuffix(name, `-revision-1.csv"`) {
		t.Errorf("one driver's CSV is %s: %s", name, table.body)
	}

	n.commitCaps(proto.CheckUntested, proto.CheckUntested)
	page := n.shows("/coefficients", warning, `"sum">1024<`, `"sum">2048<`)
	if strings.Contains(page, "curl") {
		t.Error("an estimate comes with a line for curl")
	}
	if rows := readRows(); len(rows) != 0 {
		t.Errorf("the CSV has the rows %q", rows)
	}
}
