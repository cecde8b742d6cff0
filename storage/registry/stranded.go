package registry

import (
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// A cell is stranded if it was cancelled because no GPU had its driver or torch any more. Its sweeps end without it,
// and take it up again when such a GPU is back.

// These begin the reasons of cancelled cells. Stored records have no other sign of the cause, and all coordinators
// must apply a raft log alike, so the words can never change.
const (
	// AbandonedPrefix says that no agent had the cell's version of the job.
	AbandonedPrefix = "the job changed before this cell was measured"
	strandedPrefix  = "no GPU of this model has "
)

// IsStranded reports whether a cell waits for such a GPU in this way.
func (r *Record) IsStranded() bool {
	return r.State() == proto.CellCancelled && strings.HasPrefix(r.Settled.Reason, strandedPrefix)
}

// reason returns that of the cell's settlement.
func (cmd Abandon) reason() string {
	if cmd.Gone != "" {
		return strandedPrefix + cmd.Gone + " any more; the cell runs if one gets it again"
	}
	return AbandonedPrefix + " (" + cmd.Changed + "); submit the matrix again"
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
