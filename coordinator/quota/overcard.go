package quota

import (
	"fmt"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Remark gives a reason to each predicted cell that needs more than its card has or
// its matrix allows. A probe would have failed such a cell; replay has no such end.
func (a Adviser) Remark(cells []proto.CellReport) {
	for i := range cells {
		c := &cells[i]
		if c.State != proto.CellPredicted || c.Reason != "" {
			continue
		}
		if r := a.View.Records.Get(registry.Key{Origin: c.Origin, Cell: c.ID}); r != nil {
			c.Reason = a.beyond(r)
		}
	}
}

// beyond says which limit a record's prediction exceeds; empty for none.
func (a *Adviser) beyond(r *registry.Record) string {
	c, boundary := r.Cell, predicted(r).Boundary.Boundary
	s, err := a.narrowed(Question{Origin: r.Key.Origin, Kind: c.QuotaKind,
		Subject: Subject{Workload: c.Workload.Name, Params: c.Workload.Params, GPU: c.GPU, Driver: c.Driver, ChunkSize: c.ChunkSize, Env: c.Env}})
	if err == nil {
		takes := boundary
		if c.QuotaKind == proto.QuotaAllocator {
			takes += s.outside(nil).most
		}
		if total := s.cardTotal(); total > 0 && takes > total {
			return fmt.Sprintf("does not fit the card, which has %s", total)
		}
	}
	if most := r.Search.Max; most > 0 && boundary > most {
		return fmt.Sprintf("needs more than quota.max, which is %s", most)
	}
	return ""
}
