package quota_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// TestMargin: what is asked for lies above the boundary, by no more than 2 %, and
// clear of every band; the boundary itself stays exact.
func TestMargin(t *testing.T) {
	w := quotatest.New(t, traces)
	a := adviser(w)
	for name, q := range map[string]answer.Question{"plain": question(384, 1), "chunked": question(512, 1, chunk64),
		"process": question(384, 1, process)} {
		r, err := a.Recommend(q)
		if err != nil {
			t.Fatal(err)
		}
		bare(&q)
		b, err := a.Recommend(q)
		isBare := b.Quota == b.Boundary && b.Margin == 0
		if err != nil || !isBare || b.Boundary != r.Boundary {
			t.Errorf("%s: the bare boundary is %s of %s, with a margin %s: %v",
				name, b.Quota, b.Boundary, r.Boundary, err)
		}
		if r.Quota <= r.Boundary || (r.Quota-r.Boundary)*100 > 2*r.Boundary || r.DescribeMargins() == "" {
			t.Errorf("%s: %s of %s: %s", name, r.Quota, r.Boundary, r.DescribeMargins())
		}
		for _, band := range r.FailBands {
			if r.Quota <= band.To+r.Step {
				t.Errorf("%s: %s lies at the band that ends with %s", name, r.Quota, band.To)
			}
		}
	}
	q := question(384, 1)
	wanted := 64 * proto.MiB
	q.Margin = &wanted
	if r, err := a.Recommend(q); err != nil || r.Quota != r.Boundary+wanted {
		t.Errorf("%s, %v", r.Quota, err)
	}
	wanted = -1
	_, err := a.Recommend(q)
	wantRefusal(t, err, answer.BadQuestion, "margin_bytes is -1")
}

// TestBandOfABisectedCell: a bisection found a lower edge, and replay knows of a
// band above it into which the margin would lead.
func TestBandOfABisectedCell(t *testing.T) {
	w := quotatest.New(t, traces)
	cell := quotatest.Cell(700, 1, 0)
	w.Add("bisected", cell)
	band := proto.Band{From: 10050 * proto.MiB, To: 10102 * proto.MiB}
	w.Apply(registry.Command{SetPrediction: &registry.SetPrediction{Key: registry.Key{Origin: proto.OriginSimulated, Cell: cell.ID()},
		Prediction: proto.Prediction{Boundary: proto.Boundary{Boundary: 10104 * proto.MiB, BandsKnown: true, FailBands: []proto.Band{band}}, Trace: "00"}}})
	w.Settle(cell, registry.Settlement{State: proto.CellBisected, Boundary: proto.Boundary{Boundary: 10000 * proto.MiB, FailBands: []proto.Band{}}})
	r, err := adviser(w).Recommend(question(700, 1))
	isJustAbove := r.Quota > band.To+r.Step && r.Quota <= band.To+4*r.Step
	if err != nil || r.Boundary != 10000*proto.MiB || !isJustAbove {
		t.Errorf("%s, %s: %v", r.Quota, r.DescribeMargins(), err)
	}
}

// On an H200, a bisection of this cell stopped at 10,442 MiB, and the job ran out of memory under 10,664 MiB.
func TestPlainBisectionGetsWhatItsRecordingNeeds(t *testing.T) {
	const found, fails = 10442 * proto.MiB, 10664 * proto.MiB
	w := quotatest.New(t, traces)
	cell := quotatest.Cell(512, 1, 64)
	cell.Env = map[string]string{"CUDA_MODULE_LOADING": "EAGER"} // settings that the world has not swept
	w.Add("bisected", cell)
	w.Record(cell)
	edge := proto.Boundary{Boundary: found, FailBands: []proto.Band{}}
	w.Settle(cell, registry.Settlement{State: proto.CellBisected, Boundary: edge})

	q := question(512, 1)
	q.ChunkSize = cell.ChunkSize
	q.Env = cell.Env
	r, err := adviser(w).Recommend(q)
	if err != nil {
		t.Fatal(err)
	}
	if r.Boundary != found {
		t.Errorf("the boundary is %s, and the runs found %s", r.Boundary, found)
	}
	if r.Quota <= fails {
		t.Errorf("the cap is %s, with %s", r.Quota, r.DescribeMargins())
	}
}
