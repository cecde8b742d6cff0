package registry

import (
	"cmp"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// Suspicion sums up the jobs that have reported one kind of trouble at one size, or a full card on one host. No amount
// rests on it: it is only a reason for a finding, a note, and a run of the fleet's own.
type Suspicion struct {
	ID     SuspicionID   `json:"id"`
	Kind   SuspicionKind `json:"kind"`
	Origin proto.Origin  `json:"origin"`
	// Cell is what the jobs ran, in the version that the hosts had. For a full card and for several processes, it
	// has only the workload's name.
	Cell proto.Cell `json:"cell"`
	// Cap and Peak are those of the last report.
	Cap  proto.Bytes `json:"cap_bytes"`
	Peak proto.Bytes `json:"peak_allocated_bytes,omitempty"`
	// Answer, Boundary and Predicted are the fleet's own cap, boundary and peak of the tensors at that time.
	Answer    proto.Bytes `json:"answer_bytes,omitempty"`
	Boundary  proto.Bytes `json:"boundary_bytes,omitempty"`
	Predicted proto.Bytes `json:"predicted_bytes,omitempty"`
	Reports   int         `json:"reports"`
	// Hosts and Tokens name the last few.
	Hosts  []string  `json:"hosts,omitempty"`
	Tokens []string  `json:"tokens,omitempty"`
	First  time.Time `json:"first"`
	Last   time.Time `json:"last"`
}

// SuspicionID is the same for all reports that one Suspicion sums up.
type SuspicionID string

// SuspicionKind is the trouble that jobs have reported.
type SuspicionKind string

const (
	// SuspectOutOfMemory is for jobs that hit a cap which the fleet holds to be enough.
	SuspectOutOfMemory SuspicionKind = "out_of_memory"
	// SuspectLargerTensors is for jobs that fitted, but whose tensors took clearly more than predicted.
	SuspectLargerTensors SuspicionKind = "larger_tensors"
	// SuspectLowCap is for jobs that hit a cap below the boundary, as from an old Slurm table or pin.
	SuspectLowCap SuspicionKind = "low_cap"
	// SuspectFullCard is for jobs that found their card full.
	SuspectFullCard SuspicionKind = "full_card"
	// SuspectSeveralProcesses is for jobs that had several processes on a GPU under one share.
	SuspectSeveralProcesses SuspicionKind = "several_processes"
)

// UpdateSuspicions changes View.Suspicions.
type UpdateSuspicions struct {
	Put    []Suspicion   `json:"put,omitempty"`
	Forget []SuspicionID `json:"forget,omitempty"`
	// Checks are check runs to add. Only release 0.9.0 wrote any.
	Checks []AddCheck `json:"checks,omitempty"`
	// Sizes says what came of the sweeps of reported sizes.
	Sizes []SetReportedSize `json:"sizes,omitempty"`
}

func (m *Machine) updateSuspicionsLocked(cmd *UpdateSuspicions) Reply {
	for _, suspicion := range cmd.Put {
		own(m, &m.v.Suspicions)[suspicion.ID] = &suspicion
	}
	for _, id := range cmd.Forget {
		delete(own(m, &m.v.Suspicions), id)
	}
	for _, add := range cmd.Checks {
		if sweep := m.v.Sweeps[add.Check.Sweep]; sweep != nil {
			m.addChecksLocked(sweep.Origin, []AddCheck{add})
		}
	}
	m.setReportedSizesLocked(cmd.Sizes)
	return Reply{Accepted: true}
}

// ListSuspicions returns them all, the oldest first.
func (v View) ListSuspicions() (all []*Suspicion) {
	for _, suspicion := range v.Suspicions {
		all = append(all, suspicion)
	}
	slices.SortFunc(all, func(a, b *Suspicion) int { return cmp.Or(a.First.Compare(b.First), cmp.Compare(a.ID, b.ID)) })
	return all
}

func (v View) writeSuspicions(s *snapshotWriter) {
	for _, suspicion := range v.ListSuspicions() {
		s.line(snapshotLine{Suspicion: suspicion})
	}
}
