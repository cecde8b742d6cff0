package registry

import (
	"cmp"
	"maps"

	"github.com/oomfleet/oomfleet/proto"
)

// IsKept reports whether a record belongs to no sweep any more, and stays only because other cells use its recording.
func (r *Record) IsKept() bool { return r.Kept && len(r.Sweeps) == 0 }

// borrows reports whether a measurement was predicted from the recordings of other cells, and has none of its own.
// Its reserve and formulas need those recordings, because test runs do not show the memory outside the allocator.
func (r *Record) borrows() bool { return r.Prediction != nil && r.Recording() == nil }

func (r *Record) recordingDigest() proto.Digest {
	if run := r.Recording(); run != nil && run.Trace != nil {
		return run.Trace.Digest
	}
	return ""
}

// size is one length and batch of a family. Its cells can share one recording.
type size struct {
	family        FamilyKey
	seqLen, batch int
}

func sizeOf(r *Record) size {
	return size{FamiliesOf(r.Key.Origin, r.Cell)[0], r.Cell.SeqLen, r.Cell.Batch}
}

// usage says which recordings the cells of the sweeps have, and which they borrow.
type usage struct {
	// named are the recordings that a prediction was read from, or that its memory model was built from.
	named map[proto.Digest]bool
	// borrowedAt are the sizes with a cell that was predicted from a recording, and borrowedIn the families with one
	// that was predicted from a memory model.
	borrowedAt, recordedAt map[size]bool
	borrowedIn, recordedIn map[FamilyKey]bool
	// lastBorrowed is the raft index at which the last cell of each family settled on a borrowed prediction.
	lastBorrowed map[FamilyKey]uint64
}

func (m *Machine) findUsageLocked() usage {
	u := usage{map[proto.Digest]bool{}, map[size]bool{}, map[size]bool{}, map[FamilyKey]bool{}, map[FamilyKey]bool{},
		map[FamilyKey]uint64{}}
	for _, record := range m.v.Records.All() {
		u.noteBorrowing(record.InForce())
		switch r := record.InForce(); {
		case record.IsKept():
		case r.Recording() != nil:
			at := sizeOf(r)
			u.recordedAt[at], u.recordedIn[at.family] = true, true
		case !r.borrows() || !r.hasResult():
		case r.Prediction.Program == "" && (r.Prediction.Lesson == nil || r.Prediction.Lesson.Program == ""):
			u.borrowedAt[sizeOf(r)], u.named[r.Prediction.Trace] = true, true
		default:
			families := FamiliesOf(r.Key.Origin, r.Cell)
			u.borrowedIn[families[0]] = true
			for _, key := range families {
				if p := m.v.Programs[key]; p != nil {
					for _, input := range p.Inputs {
						u.named[input] = true
					}
				}
			}
		}
	}
	delete(u.named, "")
	return u
}

func (u usage) noteBorrowing(r *Record) {
	if r.borrows() && r.hasResult() {
		family := sizeOf(r).family
		u.lastBorrowed[family] = max(u.lastBorrowed[family], cmp.Or(r.BorrowedAt, r.Settled.Index))
	}
}

// cameTooLate reports whether a recording is only in a memory model that was built after all cells had been predicted.
func (u usage) cameTooLate(r *Record) bool {
	return r.Recording().Index > u.lastBorrowed[sizeOf(r).family] && !u.lacks(r)
}

// lacks reports whether some cell borrows a recording like r's, and no sweep has one.
func (u usage) lacks(r *Record) bool {
	at := sizeOf(r)
	return u.borrowedAt[at] && !u.recordedAt[at] || u.borrowedIn[at.family] && !u.recordedIn[at.family]
}

func (u usage) needs(r *Record) bool {
	return r.Recording() != nil && (u.named[r.recordingDigest()] || u.lacks(r))
}

// keepUsedLocked puts back the recordings that went with removed sweeps, if other sweeps use them. With
// dropsLate, it leaves out those that no cell can have been predicted from.
func (m *Machine) keepUsedLocked(before Records, dropsLate bool) {
	u := m.findUsageLocked()
	for old, now := range m.v.Records.Since(before) {
		switch {
		case now == nil && u.needs(old.InForce()):
			if dropsLate && u.cameTooLate(old.InForce()) {
				continue
			}
			m.updateLocked(old, func(r *Record) {
				r.Kept, r.Sweeps, r.Check, r.Earlier = true, []proto.MatrixID{}, nil, nil
				r.TestsSince = 0
				if standIn := old.InForce(); standIn != old {
					r.Earlier = []*Record{standIn}
				}
			})
		case now != nil && now.borrows() && old.Recording() != nil && old.hasResult() && u.lacks(old):
			// It went back to a measurement whose borrowed recordings are gone, so its own newer one stays in force.
			m.restartLocked(now, true)
			m.resumeLocked(m.v.Records.Get(now.Key), old)
		}
	}
}

// releaseUnusedLocked removes the kept records that no cell uses any more.
func (m *Machine) releaseUnusedLocked() {
	var kept []*Record
	for _, r := range m.v.Records.All() {
		if r.IsKept() {
			kept = append(kept, r)
		}
	}
	if len(kept) == 0 {
		return
	}
	u := m.findUsageLocked()
	for _, r := range kept {
		if !u.needs(r.InForce()) {
			m.removeRecordLocked(r.Key)
		}
	}
}

// isGroupRerunningLocked reports whether a cell with the same workload, GPU, driver and settings is still being measured again.
func (m *Machine) isGroupRerunningLocked(c proto.Cell) bool {
	for _, r := range m.v.Records.All() {
		if o := &r.Cell; r.InForce() != r && !r.IsKept() && o.Workload.Name == c.Workload.Name && o.GPU == c.GPU && o.Driver == c.Driver &&
			o.ChunkSize == c.ChunkSize && maps.Equal(o.Env, c.Env) && r.InForce().borrows() {
			return true
		}
	}
	return false
}
