package rollout

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// nightlySweeps is a view with n sweeps of ten cells on each of three models, which get a new driver every fifty sweeps.
func nightlySweeps(n int) registry.View {
	v := registry.View{Sweeps: map[proto.MatrixID]*registry.Sweep{}}
	for i := range n {
		s := &registry.Sweep{ID: proto.MatrixID(fmt.Sprint("s", i)), Name: "nightly", Origin: proto.OriginMeasured}
		s.Index = uint64(i + 1)
		for _, model := range []string{"A", "B", "C"} {
			for length := range 10 {
				cell := proto.Cell{GPU: model, Driver: fmt.Sprint(500 + i/50), SeqLen: length + 1}
				s.Cells = append(s.Cells, cell.ID())
				v.Records = v.Records.With(&registry.Record{Key: registry.Key{Origin: s.Origin, Cell: cell.ID()}, Cell: cell, Settled: &registry.Settlement{State: proto.CellCertified}})
			}
		}
		v.Sweeps[s.ID] = s
	}
	return v
}

func TestEachDriverIsOneRolloutForEachModel(t *testing.T) {
	var got []string
	for _, c := range new(History).List(nightlySweeps(120), nil) {
		if c.SameAs == "" {
			got = append(got, fmt.Sprint(c.After, c.To.GPU, c.From.Driver, "-", c.To.Driver))
		}
	}
	if want := "[s50A500-501 s50B500-501 s50C500-501 s100A501-502 s100B501-502 s100C501-502]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

func BenchmarkHistory(b *testing.B) {
	for _, n := range []int{100, 1000} {
		v := nightlySweeps(n)
		b.Run(fmt.Sprint("first/", n), func(b *testing.B) {
			for b.Loop() {
				new(History).List(v, nil)
			}
		})
		b.Run(fmt.Sprint("again/", n), func(b *testing.B) {
			var h History
			h.List(v, nil)
			for b.Loop() {
				h.List(v, nil)
			}
		})
	}
}
