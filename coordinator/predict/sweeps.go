package predict

import (
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// sweepsWith returns a function that lists the sweeps which have some records, as cells or as check runs. It reads
// all records, since it is only called after a panic.
func (pr *Predictor) sweepsWith(matches func(*registry.Record) bool) func() []proto.MatrixID {
	return func() []proto.MatrixID {
		sweeps := map[proto.MatrixID]bool{}
		for _, r := range pr.Registry.View().Records.All() {
			if !matches(r) {
				continue
			}
			for _, id := range r.Sweeps {
				sweeps[id] = true
			}
			if r.IsCheck() {
				sweeps[r.Check.Sweep] = true
			}
		}
		return slices.Sorted(maps.Keys(sweeps))
	}
}

func (pr *Predictor) sweepsOfCell(key registry.Key) func() []proto.MatrixID {
	return pr.sweepsWith(func(r *registry.Record) bool { return r.Key == key })
}

func (pr *Predictor) sweepsOfFamily(key registry.FamilyKey) func() []proto.MatrixID {
	return pr.sweepsWith(func(r *registry.Record) bool {
		own := registry.FamiliesOf(r.Key.Origin, r.Cell)
		ofTorch := registry.FamiliesOf(r.Key.Origin, r.CellAsRun())
		return slices.Contains(own[:], key) || slices.Contains(ofTorch[:], key)
	})
}

func (pr *Predictor) sweepsOfRecords(records []*registry.Record) func() []proto.MatrixID {
	keys := map[registry.Key]bool{}
	for _, r := range records {
		keys[r.Key] = true
	}
	return pr.sweepsWith(func(r *registry.Record) bool { return keys[r.Key] })
}
