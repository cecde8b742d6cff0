package registry

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// Whole reports whether a state that came from outside holds together, with
// ErrSnapshotDamaged if not. A checksum tells only that a backup is as somebody
// wrote it; what Apply and View follow without a look must be there, or every
// node that restores it would end at the same entry, for ever.
func (v View) Whole() error {
	if why := v.broken(); why != "" {
		return fmt.Errorf("%w: %s", ErrSnapshotDamaged, why)
	}
	return nil
}

// broken says what does not hold together, empty for nothing.
func (v View) broken() string {
	if v.AppliedIndex > 1<<62 { // the log goes on behind it
		return fmt.Sprintf("raft index %d is out of range", v.AppliedIndex)
	}
	for id, sweep := range v.Sweeps {
		if why := refuseSweep(&AddSweep{ID: id, Origin: sweep.Origin, Cells: make([]proto.Cell, len(sweep.Cells))}); why != "" {
			return why
		}
		for _, cell := range slices.Concat(sweep.Cells, sweep.Checks) {
			if v.Records.Get(Key{Origin: sweep.Origin, Cell: cell}) == nil {
				return fmt.Sprintf("sweep %.80q has a cell %.80q without a record", id, cell)
			}
		}
	}
	for key, record := range v.Records.All() {
		if key.Origin != proto.OriginMeasured && key.Origin != proto.OriginSimulated {
			return fmt.Sprintf("the record of cell %.80q has the invalid origin %.80q", key.Cell, key.Origin)
		}
		for _, id := range record.Sweeps {
			if v.Sweeps[id] == nil {
				return fmt.Sprintf("the record of cell %.80q names a sweep %.80q that is not there", key.Cell, id)
			}
		}
		if s := record.Settled; s != nil && s.State != proto.CellCancelled && !slices.Contains(settledStates(), s.State) {
			return fmt.Sprintf("the record of cell %.80q has the invalid final state %.80q", key.Cell, s.State)
		}
		if slices.ContainsFunc(record.Earlier, func(r *Record) bool { return r == nil || !r.hasResult() }) {
			return fmt.Sprintf("an earlier measurement of cell %.80q has no result", key.Cell)
		}
		for _, run := range record.Runs {
			if !run.Outcome.Known() {
				return fmt.Sprintf("a run of cell %.80q has the unknown outcome %.80q", key.Cell, run.Outcome)
			}
		}
	}
	for _, gpu := range v.Inventory.GPUs {
		for _, c := range []*GPUCheck{gpu.Check, gpu.Previous} {
			if c != nil && slices.ContainsFunc(c.Runs, func(run CheckedRun) bool { return !run.Outcome.Known() }) {
				return fmt.Sprintf("the check of GPU %.80q has an unknown outcome", gpu.ID)
			}
		}
	}
	for _, job := range v.Jobs.Known {
		if len(job.Copies) == 0 {
			return fmt.Sprintf("job %.80q has no copy", job.Workload.Name)
		}
	}
	return v.brokenFormulas()
}

func (v View) brokenFormulas() string {
	for key, served := range v.Served {
		if slices.ContainsFunc(served, func(r *Revision) bool { return v.fitOf(r) == nil || !r.suits(v.fitOf(r)) }) {
			return fmt.Sprintf("a revision of %.80q does not match its fit", key.Group)
		}
	}
	for key, history := range v.History {
		if v.Coefficients[key] == nil && history[len(history)-1].Retracted == 0 {
			return fmt.Sprintf("coefficients of %.80q have a history but no current revision", key.Group)
		}
	}
	for key, set := range v.Coefficients {
		if len(set.Models) == 0 {
			return fmt.Sprintf("coefficients of %.80q have no model", key.Group)
		}
		if _, err := proto.ParseOrigin(string(key.Origin)); err != nil {
			return "coefficients: " + err.Error()
		}
	}
	return ""
}
