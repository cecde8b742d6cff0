package plan

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// samples remembers, for each sweep that tests a sample of its cells, the highest lot in that sample.
type samples map[proto.MatrixID]uint64

// lotOf draws by the cell's own id, so that every leader tests the same cells. A sweep's first cell, which has its
// smallest size, is always drawn. Otherwise the whole sample could be too large for the card, and test no boundary.
func lotOf(sweep *registry.Sweep, id proto.CellID) uint64 {
	if id == sweep.Cells[0] {
		return 0
	}
	sum := sha256.Sum256([]byte("certify sample " + id))
	return binary.BigEndian.Uint64(sum[:])
}

// includes reports whether a cell is in the sample of one of its sweeps. A share is rounded up, so no sample is empty.
func (s samples) includes(sweeps map[proto.MatrixID]*registry.Sweep, rec *registry.Record) bool {
	if rec.Search.Certify != proto.CertifySample {
		return false
	}
	return slices.ContainsFunc(rec.Sweeps, func(id proto.MatrixID) bool {
		sweep := sweeps[id]
		if sweep == nil || sweep.Search.Certify != proto.CertifySample {
			return false
		}
		if _, known := s[id]; !known {
			lots := lists.Map(sweep.Cells, func(cell proto.CellID) uint64 { return lotOf(sweep, cell) })
			slices.Sort(lots)
			size := (len(lots)*sweep.Search.SamplePercent + 99) / 100
			s[id] = lots[min(max(size, 1), len(lots))-1]
		}
		return lotOf(sweep, rec.Key.Cell) <= s[id]
	})
}

// forgetRemoved drops the sweeps that are gone.
func (s samples) forgetRemoved(sweeps map[proto.MatrixID]*registry.Sweep) {
	maps.DeleteFunc(s, func(id proto.MatrixID, _ uint64) bool { return sweeps[id] == nil })
}
