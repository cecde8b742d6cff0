package registry

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/proto"
)

// States of a sweep in a proto.Report and a Summary.
const (
	SweepRunning   = "running"   // at least one cell is in work
	SweepSettled   = "settled"   // every cell has settled
	SweepCancelled = "cancelled" // cancelled; cells that had settled before keep their results
)

// Report is the status document of a sweep; false when there is none of that
// id. Role is left to whoever answers.
func (v View) Report(id proto.MatrixID) (proto.Report, bool) {
	sweep := v.Sweeps[id]
	if sweep == nil {
		return proto.Report{}, false
	}
	summary := new(Tally).Summary(v, sweep)
	report := proto.Report{
		Matrix: summary.Matrix, Origin: sweep.Origin, State: summary.State, Counts: summary.Counts,
		Cells:        make([]proto.CellReport, 0, len(sweep.Cells)),
		AppliedIndex: v.AppliedIndex, Rollout: sweep.Rollout, Copies: v.copiesOf(sweep),
	}
	groups, replaced := make(map[GroupKey]bool), uint64(math.MaxUint64)
	var records []*Record
	for _, cell := range sweep.Cells {
		record := v.RecordOf(sweep, cell)
		records = append(records, record)
		row := v.WithoutAnchorRuns(record).Report()
		if record.Replaced > 0 {
			row.Measurement = slices.Index(v.Records.Get(record.Key).Earlier, record)
			replaced = min(replaced, record.Replaced)
		}
		if sweep.Cancelled && record.Settled == nil {
			row.State, row.Reason = proto.CellCancelled, "this sweep was cancelled; the cell keeps running for another sweep"
		}
		if sweep.isExceededBy(record) {
			row = failAboveMax(row, sweep.Search.Max)
		}
		report.Cells = append(report.Cells, row)
		groups[GroupOf(record)] = true
	}
	variant.Label(report.Cells)
	if report.State == SweepRunning {
		report.Open = v.open(sweep)
	}
	report.Coefficients = v.coefficientsOf(groups, replaced)
	report.ExtraRuns = v.explainExtraRuns(records)
	report.Jumps = v.listJumps(records)
	report.Checks, _ = v.CheckProgress(sweep)
	v.addHabits(&report, sweep, records)
	report.FreshBecause = v.explainFreshRuns(sweep)
	return report, true
}

// explainFreshRuns returns the newest reason that a run of a sweep's cells or check runs has given for not forking.
func (v View) explainFreshRuns(sweep *Sweep) string {
	var newest Run
	for _, id := range slices.Concat(sweep.Cells, sweep.Checks) {
		r := v.RecordOf(sweep, id)
		if r == nil { // retracted
			continue
		}
		for i := range r.Runs {
			run := &r.Runs[i]
			if run.FreshBecause != "" && run.Index > newest.Index && !v.isAnchorRun(r, *run) {
				newest = *run
			}
		}
	}
	return newest.FreshBecause
}

// coefficientsOf returns the newest formulas that these groups had before a raft index. A cell that was only predicted
// has no version of torch, so its key stands for every version.
func (v View) coefficientsOf(groups map[GroupKey]bool, before uint64) []proto.Coefficients {
	out := []proto.Coefficients{}
	for _, key := range slices.SortedFunc(maps.Keys(v.Coefficients), GroupKey.Compare) {
		if !groups[key] && !groups[AnyTorchKey(v.Coefficients[key].Models[0])] {
			continue
		}
		for _, set := range slices.Backward(v.Revisions(key)) {
			if set.Index < before {
				out = append(out, set.Items()...)
				break
			}
		}
	}
	return out
}

// open are the cells of a sweep that have an open task, by stack. A task of a
// settled cell is a repeat, of this sweep or of another one.
func (v View) open(sweep *Sweep) []proto.OpenCells {
	var out []proto.OpenCells
	for _, id := range sweep.Cells {
		r := v.RecordOf(sweep, id)
		if len(r.Open) == 0 || r.Settled != nil && sweep.Missing(r) == 0 {
			continue
		}
		at := slices.IndexFunc(out, func(o proto.OpenCells) bool { return o.GPU == r.Cell.GPU && o.Driver == r.Cell.Driver })
		if at < 0 {
			at, out = len(out), append(out, proto.OpenCells{GPU: r.Cell.GPU, Driver: r.Cell.Driver, Since: r.Open[0].Issued})
		}
		out[at].Cells++
		for _, o := range r.Open {
			if o.Issued.Before(out[at].Since) {
				out[at].Since = o.Issued
			}
		}
	}
	slices.SortFunc(out, func(a, b proto.OpenCells) int {
		return cmp.Or(strings.Compare(a.GPU, b.GPU), strings.Compare(a.Driver, b.Driver))
	})
	return out
}

// State is how far the cell has come.
func (r *Record) State() proto.CellState {
	switch {
	case r.Settled != nil:
		return r.Settled.State
	case len(r.Open) > 0:
		return proto.CellRunning
	case r.Prediction != nil && r.Prediction.Refused == "":
		return proto.CellPredicted
	case r.Recording() != nil:
		return proto.CellRecorded
	case len(r.Runs) > 0:
		return proto.CellRunning // between two runs
	}
	return proto.CellPending
}

// Report is the record as one row. The boundary is filled in once the cell has
// settled; until then PredictedBytes is all that is claimed.
func (r *Record) Report() proto.CellReport {
	row := proto.CellReport{
		ID: r.Key.Cell, GPU: r.Cell.GPU, Driver: r.Cell.Driver, Workload: r.Cell.Workload,
		SeqLen: r.Cell.SeqLen, Batch: r.Cell.Batch, ChunkSize: r.Cell.ChunkSize, Env: r.Cell.Env,
		QuotaKind: r.Cell.QuotaKind, Step: r.Cell.Step, Origin: r.Key.Origin, State: r.State(), LateResults: r.Late,
		Recordings: r.recordings(), Torch: r.Cell.Torch, CUDA: r.Cell.CUDA,
	}
	for _, earlier := range r.Earlier {
		if earlier.Replaced > 0 {
			row.Measurement++
		}
	}
	if row.Env == nil {
		row.Env = map[string]string{}
	}
	if r.Check != nil {
		row.Check = new(*r.Check)
		row.Check.Missed = r.Missed()
	}
	if p := r.Prediction; p != nil {
		row.PredictedBytes, row.PredictedFrom, row.Program = p.Boundary.Boundary, r.PredictedFrom(), p.Program
		row.PredictedPeakAllocated, row.PredictedPeakReserved = p.PeakAllocated, p.PeakReserved
	}
	if r.Settled != nil {
		row.Boundary, row.Reason = r.Settled.Boundary, r.Settled.Reason
		row.AtMost = r.IsBound() && row.Boundary.Boundary > 0
	}
	row.FailBands = notNil(row.FailBands)
	for i := range r.Runs {
		run := &r.Runs[i]
		row.GPUSeconds += run.Seconds // in log order: the same sum everywhere
		if run.Kind == proto.TaskProbe {
			row.Probes++
		}
	}
	row.Stack = r.stack()
	if recording := r.Recording(); recording != nil {
		row.PeakAllocated = known(recording.Meters.PeakAllocated)
		row.PeakReserved = known(recording.Meters.PeakReserved)
		row.ProcessPeak = known(recording.Meters.ProcessPeak)
		row.Trace, row.ForwardSeconds = recording.Trace, recording.Meters.ForwardSeconds
	}
	return row
}

// known is a meter's value, 0 when it could not be read.
func known(b *proto.Bytes) proto.Bytes {
	if b == nil {
		return 0
	}
	return *b
}

// count adds to a cell's bucket. A cell that is recorded or predicted but
// not settled is in work, hence running.
func count(c *proto.Counts, state proto.CellState, settled bool, by int) {
	c.Total += by
	switch {
	case state == proto.CellPending:
		c.Pending += by
	case state == proto.CellRunning, state == proto.CellRecorded, state == proto.CellPredicted && !settled:
		c.Running += by
	case state == proto.CellPredicted:
		c.Predicted += by
	case state == proto.CellCertified:
		c.Certified += by
	case state == proto.CellBisected:
		c.Bisected += by
	case state == proto.CellAdaptive:
		c.Adaptive += by
	case state == proto.CellFailed:
		c.Failed += by
	case state == proto.CellCancelled:
		c.Cancelled += by
	default:
		panic("registry: cell state " + string(state) + " has no bucket in proto.Counts")
	}
}
