package registry

import (
	"github.com/oomfleet/oomfleet/internal/fleet/oldwording"
	"github.com/oomfleet/oomfleet/proto"
)

// A cell is stranded if it was cancelled because no GPU had its driver or torch any more. Its sweeps end without it,
// and take it up again when such a GPU is back.

// IsStranded reports whether a cell waits for such a GPU in this way.
func (r *Record) IsStranded() bool {
	return r.State() == proto.CellCancelled && oldwording.IsStranded(r.Settled.Reason)
}

// reason returns that of the cell's settlement.
func (cmd Abandon) reason() string {
	if cmd.Gone != "" {
		return oldwording.Stranded + cmd.Gone + " any more; the cell runs if one gets it again"
	}
	return oldwording.Abandoned + " (" + cmd.Changed + "); submit the matrix again"
}

// resumeStrandedLocked puts stranded cells back to work.
func (m *Machine) resumeStrandedLocked(keys []Key) {
	for _, key := range keys {
		record := m.v.Records.Get(key)
		if record == nil || !record.IsStranded() {
			continue
		}
		m.reopenLocked(key, record.Settled)
		m.updateLocked(record, func(r *Record) {
			r.Settled = nil
			r.RunsBefore = len(r.Runs)
		})
	}
}
