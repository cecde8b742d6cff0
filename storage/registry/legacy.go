package registry

import "github.com/oomfleet/oomfleet/proto"

// This file has what only the commands of format 9 call. Later ones carry whole runs instead, as carried.go says.

// Variation is the range of a cell's peaks from run to run, in measurements that have been replaced. One lower run
// does not show that such a job needs less, so the highest peaks still count while new runs lie in or near the range.
// Commands in the log depend on the rules in this file.
type Variation struct {
	Torch     string    `json:"torch,omitempty"`
	Allocated PeakRange `json:"allocated"`
	Reserved  PeakRange `json:"reserved"`
}

// PeakRange has the lowest and the highest of some peaks.
type PeakRange struct {
	Lowest  proto.Bytes `json:"lowest_bytes"`
	Highest proto.Bytes `json:"highest_bytes"`
}

func (p PeakRange) width() proto.Bytes { return p.Highest - p.Lowest }

// with returns the range that also has another peak. One of 0 is not known.
func (p PeakRange) with(peak proto.Bytes) PeakRange {
	switch {
	case peak == 0:
		return p
	case p.Highest == 0:
		return PeakRange{peak, peak}
	}
	return PeakRange{min(p.Lowest, peak), max(p.Highest, peak)}
}

// explains reports whether a recording's tensors are no farther from the range than that is wide. v may be nil.
func (v *Variation) explains(run *Run) bool {
	if v == nil || v.Torch != run.Stack.Torch {
		return false
	}
	peak := known(run.Meters.PeakAllocated)
	distance := max(v.Allocated.Lowest-peak, peak-v.Allocated.Highest)
	return distance <= v.Allocated.width()
}

// findVariation returns the range of a cell's recordings, and of the earlier ones that still count. It is nil if they
// all had the same peaks.
func (r *Record) findVariation() *Variation {
	first := r.Recording()
	if first == nil {
		return r.Variation
	}
	all := Variation{Torch: first.Stack.Torch}
	if r.Variation.explains(first) {
		all = *r.Variation
	}
	for i := range r.Runs {
		run := &r.Runs[i]
		if run.recording() && run.Stack.Torch == all.Torch {
			all.Allocated = all.Allocated.with(known(run.Meters.PeakAllocated))
			all.Reserved = all.Reserved.with(known(run.Meters.PeakReserved))
		}
	}
	if all.Allocated.width()+all.Reserved.width() == 0 {
		return nil
	}
	return &all
}

// keepVariationLocked gives each cell that has just been restarted the variation that it had before.
func (m *Machine) keepVariationLocked(before Records) {
	for old, restarted := range m.v.Records.Since(before) {
		if variation := old.findVariation(); variation != nil {
			m.updateLocked(restarted, func(r *Record) { r.Variation = variation })
		}
	}
}
