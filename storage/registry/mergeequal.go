package registry

import (
	"reflect"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// mergeEqualLocked shortens the history of these cells; see AddSweep.MergeEqual.
func (m *Machine) mergeEqualLocked(origin proto.Origin, ids []proto.CellID) {
	for _, id := range ids {
		record := m.v.Records.Get(Key{Origin: origin, Cell: id})
		if record != nil && len(record.Earlier) > HistoryLimit {
			m.updateLocked(record, func(r *Record) { r.Earlier = mergeEqual(r.Earlier) })
		}
	}
}

// mergeEqual drops the measurements that repeat both of their neighbours, except for the newest HistoryLimit. The
// sweeps of a dropped one see the one before it. Both sides of every change stay, so no increase moves or is lost.
func mergeEqual(earlier []*Record) []*Record {
	aged := len(earlier) - HistoryLimit
	var kept []*Record
	for i, measurement := range earlier[:aged] {
		last := len(kept) - 1
		if last >= 0 && isRepeatOf(measurement, kept[last]) && isRepeatOf(earlier[i+1], measurement) {
			merged := *kept[last]
			merged.Replaced = measurement.Replaced
			kept[last] = &merged
			continue
		}
		kept = append(kept, withLastSweepOnly(measurement))
	}
	return append(kept, earlier[aged:]...)
}

// withLastSweepOnly drops an earlier measurement's list of all sweeps before it. These lists would grow with the
// square of the number of sweeps, and the cell's record has them all.
func withLastSweepOnly(r *Record) *Record {
	if len(r.Sweeps) <= 1 {
		return r
	}
	shorter := *r
	shorter.Sweeps = slices.Clone(r.Sweeps[len(r.Sweeps)-1:])
	return &shorter
}

// isRepeatOf reports whether an earlier measurement found exactly what the one before it did.
func isRepeatOf(later, before *Record) bool {
	if !later.isPlainResult() || !before.isPlainResult() {
		return false
	}
	sameState := later.Settled.State == before.Settled.State
	sameBoundary := reflect.DeepEqual(later.Settled.Boundary, before.Settled.Boundary)
	sameRecording := reflect.DeepEqual(readingsOf(later.Recording()), readingsOf(before.Recording()))
	return sameState && sameBoundary && sameRecording
}

// isPlainResult reports whether an earlier measurement has a recording and a boundary, and has nothing to do with a
// rerun that failed or a result that was discarded.
func (r *Record) isPlainResult() bool {
	if r.Replaced == 0 || r.isUndone() || r.Settled.Resumes > 0 {
		return false
	}
	return r.Recording() != nil && r.Settled.Boundary.Boundary > 0
}

// readingsOf returns what a run says about the job, the GPU model and the software, without its times and its GPU.
func readingsOf(run *Run) Run {
	meters := run.Meters
	meters.ForwardSeconds = 0
	meters.DeviceFreeBefore = nil
	return Run{Stack: run.Stack, Card: proto.Card{Total: run.Card.Total}, Meters: meters, Copy: run.Copy}
}
