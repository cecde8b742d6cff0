package inventory

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// reading is what one GPU showed of one cell.
type reading struct {
	of    *Verdict // nil for the run that certified the cell
	agent proto.AgentID
	// index is the raft index at which the check began, or of the certifying run.
	index              uint64
	workload, torch    string
	context, allocated proto.Bytes // 0 if no run passed
	// baseline is the part of the context that the GPU's baseline accounts for, or 0.
	baseline        proto.Bytes
	total, occupied proto.Bytes
	weights         proto.Bytes
	// boundary is the one that was tested. shift is +1 if the GPU's own is higher, and -1 if it is lower.
	boundary, shift proto.Bytes
}

// readCell also reports whether the cell's boundary may vary from run to run. The reading is nil if no run decided
// anything.
func readCell(m *Verdict, c registry.CheckedCell) (r *reading, varies bool) {
	check := m.readings
	at := countRuns(check, c.ID, c.Boundary)
	below := countRuns(check, c.ID, c.Boundary-c.Cell.Step)
	if at.decided() == 0 {
		return nil, false
	}
	r = &reading{
		of:       m,
		agent:    m.gpu.ID,
		index:    check.Index,
		workload: c.Cell.Workload.Name,
		total:    check.Card.Total,
		boundary: c.Boundary,
	}
	r.occupied, _ = occupiedOf(m.gpu)
	switch {
	case at.passed == 0:
		r.shift = 1
	case below.passed > 0 && below.failed == 0:
		r.shift = -1
	}
	for _, run := range check.Runs {
		if run.Cell != c.ID {
			continue
		}
		r.torch = cmp.Or(run.Torch, r.torch)
		if run.Outcome.Verdict() == proto.VerdictPass && r.allocated == 0 {
			r.context = run.Context
			r.baseline = run.BaselineContext
			r.allocated = run.Allocated
		}
	}
	return r, c.Inexact || at.isMixed() || below.isMixed()
}

// isMixed reports whether the same run both passed and failed.
func (t tally) isMixed() bool { return t.passed > 0 && t.failed > 0 }

// readCertified returns the reading of the run that certified a cell, or nil. The record may be nil.
func readCertified(record *registry.Record) *reading {
	if record == nil {
		return nil
	}
	run := certifyingRun(record.InForce())
	if run == nil {
		return nil
	}
	meters := readMeters(run.Meters)
	return &reading{
		agent:     run.Agent,
		index:     run.Index,
		torch:     run.Stack.Torch,
		context:   meters.Context,
		allocated: meters.Allocated,
		baseline:  contextOf(record.Cell, run.Meters),
		total:     run.Card.Total,
		occupied:  meters.Occupied,
		weights:   weightsOf(record.InForce()),
		boundary:  run.Quota,
	}
}

// isOutdated reports whether somebody had a check's cells measured again since, with other results. The job or the
// firmware has changed then, and the old readings must not outvote a GPU that shows the new normal.
func isOutdated(v registry.View, origin proto.Origin, check *registry.GPUCheck) bool {
	return slices.ContainsFunc(check.Cells, func(c registry.CheckedCell) bool {
		record := v.Records.Get(registry.Key{Origin: origin, Cell: c.ID})
		return record != nil && hasChangedSince(record, check.Index)
	})
}

func hasChangedSince(record *registry.Record, index uint64) bool {
	at := slices.IndexFunc(record.Earlier, func(r *registry.Record) bool { return r.Replaced > index })
	if at < 0 {
		return false
	}
	then := readCertified(record.Earlier[at])
	now := readCertified(record)
	if then == nil || now == nil {
		return false
	}
	return then.boundary != now.boundary || disagree(then.context, now.context)
}

// disagree reports whether two amounts are known, and further apart than the tolerance. It is for finding faults, and
// false does not mean that they agree: package cover decides what an amount that is not known means for answers.
func disagree(a, b proto.Bytes) bool { return a > 0 && b > 0 && abs(a-b) > tolerance }

// moveTo restates a reading for the boundary that a cell has now. That is another one than was tested if an odd GPU
// had certified the cell. Where the runs do not tell on which side the GPU's own boundary is, the allocated peak does.
func (r *reading) moveTo(certified reading) {
	side := proto.Bytes(cmp.Compare(r.boundary, certified.boundary))
	switch {
	case side == 0:
	case r.shift == 0 || r.shift == side:
		r.shift = side
	case r.allocated == 0: // it never passed
	case disagree(r.allocated, certified.allocated):
		r.shift = proto.Bytes(cmp.Compare(r.allocated, certified.allocated))
	default:
		r.shift = 0
	}
	r.boundary = certified.boundary
}

// addContext adds a context that is not normal. One reading is weak evidence: it is sampled, and some jobs load other
// kernels in each run.
func (r reading) addContext(f finding, normal proto.Bytes) {
	f.weak = true
	r.of.add(proto.ReadingContext, r.context-normal, f)
}

// addBoundary adds a boundary that is higher or lower than normal. The change of the allocated peak is the estimate of
// the amount. Without such a change the evidence is weak, and does not count for a cell that varies from run to run.
func (r reading) addBoundary(f finding, higher bool, normalAllocated proto.Bytes, varies bool) {
	f.weak = !disagree(r.allocated, normalAllocated)
	if f.weak && varies {
		return
	}
	var change proto.Bytes
	if r.allocated > 0 && normalAllocated > 0 {
		change = r.allocated - normalAllocated
	}
	if higher {
		change = max(change, proto.DefaultStep)
	} else {
		change = min(change, -proto.DefaultStep)
	}
	r.of.add(proto.ReadingBoundary, change, f)
}
