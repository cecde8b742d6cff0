package apiserver_test

import (
	"errors"
	"net/url"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// measuredFleet has cells of several drivers, environments and workloads. Its client takes estimates.
func measuredFleet(t *testing.T) (*cluster, *api.Client) {
	c := newCluster(t)
	client := c.clientForEstimates(c.serve("n1", nil))
	const m = proto.OriginMeasured
	var row []proto.Cell
	for _, n := range []int{64, 128, 192, 256} {
		row = append(row, cell(n))
	}
	pending := cell(32) // sorts before all others and was never recorded
	env := cell(64, func(c *proto.Cell) {
		c.Env = map[string]string{"PYTORCH_CUDA_ALLOC_CONF": "max_split_size_mb:64,expandable_segments:True", "EMPTY": ""}
	})
	chunked := cell(64, func(c *proto.Cell) { c.ChunkSize = 64 })
	coarse := cell(64, func(c *proto.Cell) { c.Step = 64 * proto.MiB })
	older := cell(64, func(c *proto.Cell) { c.Driver, c.ChunkSize = "550.1", 32 })
	newer := cell(64, func(c *proto.Cell) { c.Driver, c.ChunkSize = "590.1", 32 })
	small := cell(64, func(c *proto.Cell) { c.Workload = proto.Workload{Name: "esm", Params: map[string]string{"model": "a"}} })
	large := cell(64, func(c *proto.Cell) { c.Workload = proto.Workload{Name: "esm", Params: map[string]string{"model": "b"}} })
	c.addSweep("all", m, append(row, pending, env, chunked, coarse, older, newer, small, large)...)
	for _, cell := range row {
		c.recordTensors(m, cell, "", proto.Bytes(cell.SeqLen)*proto.MiB)
	}
	c.fit(m, row...)
	settle := func(cell proto.Cell, state proto.CellState, b proto.Boundary) {
		c.settle(m, cell, registry.Settlement{State: state, Boundary: b})
	}
	settle(row[0], proto.CellCertified, proto.Boundary{Boundary: 100 * proto.MiB, NoRetry: 120 * proto.MiB, BandsKnown: true})
	settle(coarse, proto.CellCertified, proto.Boundary{Boundary: 128 * proto.MiB})
	settle(env, proto.CellPredicted, proto.Boundary{Boundary: 200 * proto.MiB, BandsKnown: true})
	settle(chunked, proto.CellBisected, proto.Boundary{Boundary: 300 * proto.MiB})
	settle(older, proto.CellCertified, proto.Boundary{Boundary: 400 * proto.MiB})
	settle(newer, proto.CellCertified, proto.Boundary{Boundary: 500 * proto.MiB})
	settle(small, proto.CellCertified, proto.Boundary{Boundary: 600 * proto.MiB})
	settle(large, proto.CellCertified, proto.Boundary{Boundary: 700 * proto.MiB})
	// An inventory without GPUs: the drivers in use are then those of the cells, and not only those of the runs.
	c.apply(registry.Command{UpdateInventory: &registry.UpdateInventory{RunsCompared: true}})
	return c, client
}

func TestQuotaOfACell(t *testing.T) {
	_, client := measuredFleet(t)
	for _, tt := range []struct {
		query string
		want  proto.Bytes // in MiB
		state proto.CellState
	}{
		{"seq_len=64", 100, proto.CellCertified},
		{"seq_len=64&batch=1&chunk_size=0&gpu=&driver=&workload=esmfold&quota_kind=allocator&origin=measured",
			100, proto.CellCertified},
		{"seq_len=64&chunk_size=64", 300, proto.CellBisected},
		{"seq_len=64&chunk_size=32&driver=550.1", 400, proto.CellCertified},
		{"seq_len=64&chunk_size=32&driver=590.1", 500, proto.CellCertified},
		{"seq_len=64&workload=esm&param=model%3Db", 700, proto.CellCertified},
	} {
		q, err := url.ParseQuery(tt.query)
		if err != nil {
			t.Fatal(err)
		}
		q.Set("margin_bytes", "0")
		got, err := client.Quota(t.Context(), q)
		isBare := got.Boundary == tt.want*proto.MiB && got.Quota == got.Boundary && got.Margin == 0
		isOfCell := got.Basis == answer.BasisBoundary && got.CellState == tt.state && got.CellID != ""
		isOfStack := got.GPU == card && got.Driver != "" && got.Origin == proto.OriginMeasured
		isOfLeader := got.Role == "leader" && got.AppliedIndex != 0
		hasAmount := isBare && isOfCell && got.QuotaKind == proto.QuotaAllocator
		isMarked := isOfStack && isOfLeader
		if err != nil || !hasAmount || !isMarked {
			t.Errorf("%s: %+v, %v", tt.query, got, err)
		}
		if known := got.NoRetry != nil; known != (tt.want == 100) || known && *got.NoRetry != 120*proto.MiB {
			t.Errorf("%s: no retry from %v", tt.query, got.NoRetry)
		}
	}
}

func TestQuotaFromCoefficients(t *testing.T) {
	_, client := measuredFleet(t)
	got, err := client.Quota(t.Context(), url.Values{"seq_len": {"160"}})
	if err != nil {
		t.Fatal(err)
	}
	truth := reserved(160, 1)
	isBound := got.Boundary >= truth && got.Boundary <= truth+truth/20 && got.Boundary%proto.DefaultStep == 0
	isNear := got.Predicted >= truth-truth/50 && got.Predicted <= got.Boundary
	hasDomain := got.Domain != nil && got.Domain.SeqLen == proto.Range{64, 256}
	isFitted := got.Basis == answer.BasisCoefficients && isBound && isNear
	hasCell := got.CellID != "" || got.CellState != ""
	if !isFitted || !hasDomain || hasCell {
		t.Errorf("peak is %s, got %+v", truth, got)
	}
	// A cell of the matrix that has not settled is answered likewise.
	if same, err := client.Quota(t.Context(), url.Values{"seq_len": {"128"}}); err != nil ||
		same.Basis != answer.BasisCoefficients {
		t.Errorf("%+v, %v", same, err)
	}
}

func TestQuotaRefuses(t *testing.T) {
	c, client := measuredFleet(t)
	for _, tt := range []struct {
		query, words string
		status       int
		code         answer.Code
	}{
		{"seq_len=300", "outside what was fitted (lengths 64 to 256, batches 1 to 1)", 422, answer.OutsideDomain},
		{"seq_len=160&batch=2", "outside what was fitted", 422, answer.OutsideDomain},
		{"seq_len=64&workload=esm", "several variants of workload esm are known (model=a; model=b)",
			400, answer.Ambiguous},
		{"seq_len=64&workload=esm&param=model%3Dc", "no measured sweep covers workload esm", 404, answer.NotCovered},
		{"seq_len=64&driver=1.2",
			"driver 1.2 is not known to any measured sweep of esmfold; drivers covered: 550.1, 580.1, 590.1",
			404, answer.UnknownDriver},
		{"seq_len=64&gpu=Voodoo", "GPUs covered: NVIDIA H200", 404, answer.NotCovered},
		{"seq_len=64&origin=simulated",
			"no simulated sweep has run: submit a matrix first; " +
				"measured has drivers 550.1, 580.1, 590.1: ask with origin=measured",
			404, answer.NotCovered},
		{"seq_len=64&chunk_size=7", "no measured sweep covers chunk size 7; covered: ", 404, answer.NotCovered},
		{"seq_len=64&env=EMPTY%3D", "too few other runs for an estimate", 404, answer.NotCovered},
		{"seq_len=65&chunk_size=64", "too few other runs for an estimate", 404, answer.NotCovered},
		{"seq_len=64&risk=0.9", "risk", 422, answer.BadQuestion},
		{"seq_len=64&risk=0", "risk", 422, answer.BadQuestion},
		{"seq_len=64&risk=NaN", "risk is NaN", 400, answer.BadQuestion},
		{"seq_len=64&seq_len=128", "seq_len is given more than once", 422, answer.BadQuestion},
		{"seq_len=64&env=PYTORCH_CUDA_ALLOC_CONF%3Dgarbage:1", "garbage", 400, answer.BadQuestion},
		{"seq_len=5000000", "seq_len is 5000000", 400, answer.BadQuestion},
	} {
		q, err := url.ParseQuery(tt.query)
		if err != nil {
			t.Fatal(err)
		}
		_, err = client.Quota(t.Context(), q)
		var p *api.Problem
		if !errors.As(err, &p) || p.Code != string(tt.code) || p.GetStatus() != tt.status || !strings.Contains(p.Message, tt.words) {
			t.Errorf("%s: %v, want %q", tt.query, err, tt.words)
		}
	}
	c.believe("n1", "n2")
	if got, err := client.Quota(t.Context(), url.Values{"seq_len": {"64"}}); err != nil || got.Role != "follower" {
		t.Errorf("a follower answers %+v, %v", got, err)
	}
}

// TestQuotaOfAProcess: a process quota has to hold context and libraries too.
func TestQuotaOfAProcess(t *testing.T) {
	c := newCluster(t)
	client := c.clientForEstimates(c.serve("n1", nil))
	var row []proto.Cell
	for _, n := range []int{64, 128, 192, 256} {
		row = append(row, cell(n, func(c *proto.Cell) { c.QuotaKind = proto.QuotaProcess }))
	}
	c.addSweep("s", proto.OriginMeasured, row...)
	for _, cell := range row {
		c.record(proto.OriginMeasured, cell, "")
	}
	c.fit(proto.OriginMeasured, row...)
	got, err := client.Quota(t.Context(), url.Values{"seq_len": {"160"}, "quota_kind": {"process"}})
	if truth := reserved(160, 1) + proto.GiB; err != nil || got.Boundary < truth || got.Boundary > truth+truth/20 {
		t.Errorf("process peak is %s, got %+v, %v", truth, got, err)
	}
}
