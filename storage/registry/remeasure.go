package registry

import "github.com/oomfleet/oomfleet/proto"

// InForce returns the record that answers should rest on. While a cell is measured again, and if that
// is cancelled, this is its previous measurement.
func (r *Record) InForce() *Record {
	if len(r.Earlier) > 0 && (r.Settled == nil || r.Settled.State == proto.CellCancelled) {
		return r.Earlier[len(r.Earlier)-1]
	}
	return r
}
