package predict

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Fit computes a group's coefficients and commits them, with the check runs that test them next. A group that cannot be
// fitted gets none, and the log says so once a term of leadership. The peaks only explain, so cap and reserve are
// fitted even if they fail. An error means that the commit did not come through.
func (pr *Predictor) Fit(ctx context.Context, f plan.Fit) error {
	if len(f.Records) > 0 && wouldCheckOtherTorch(pr.Registry.View(), f) {
		f.Sweep = nil
	}
	guard := func(do func() error) error {
		return pr.Panics.DoFor(pr.sweepsOfRecords(f.Records), recovery.Fit, aboutTraces(tracesBehind(f.Records)), do)
	}
	var peaks []proto.Coefficients
	err := guard(func() (err error) {
		peaks, err = pr.fitPeaks(ctx, f)
		return err
	})
	if errors.Is(err, errNoPeaksYet) {
		return err
	}
	committed := false
	commit := func(limits []proto.Coefficients, checks []registry.AddCheck) error {
		committed = len(peaks)+len(limits) > 0
		if !committed {
			return nil
		}
		return pr.commit(ctx, f, slices.Concat(peaks, limits), checks)
	}
	failed := guard(func() error {
		if f.Inputs == "" {
			return commit(nil, nil)
		}
		return pr.fitLimits(ctx, f, commit)
	})
	if recovery.Reason(failed) != "" { // the same inputs would panic again
		err = failed
		failed = nil
	}
	stays := pr.Registry.View().Coefficients[f.Key] != nil && f.Inputs != "" // the served formulas needed no draft
	hasFormulas := committed || stays
	if failed == nil && (!hasFormulas || recovery.Reason(err) != "") {
		pr.metrics.fits.WithLabelValues(fitRefused).Inc()
		pr.Log.Info("no memory formula could be fitted for this group of cells", "group", f.Key.Group, "quota_kind", f.Key.QuotaKind, "origin", f.Key.Origin,
			"recordings", len(f.Records), "why", err)
	}
	return failed
}

func (pr *Predictor) commit(ctx context.Context, f plan.Fit, models []proto.Coefficients, checks []registry.AddCheck) error {
	key, records := f.Key, f.Records
	set := registry.SetCoefficients{Key: key, Models: models, Checks: checks}
	for _, rec := range slices.Concat(records, f.Checks) {
		if run := rec.Recording(); run != nil {
			set.Evidence = append(set.Evidence, run.Task)
		}
	}
	reply, err := pr.Registry.Propose(ctx, registry.Command{SetCoefficients: &set})
	if err == nil && reply.Refused != "" {
		err = errors.New("the fleet's database rejected them: " + reply.Refused)
	}
	if err != nil {
		if ctx.Err() == nil {
			pr.Log.Warn("coefficients were not committed, the fit will be made again", "group", key.Group, "error", err)
		}
		return fmt.Errorf("commit coefficients: %w", err)
	}
	pr.metrics.fits.WithLabelValues(fitCommitted).Inc()
	pr.Log.Info("coefficients committed", "group", key.Group, "quota_kind", key.QuotaKind, "origin", key.Origin,
		"recordings", len(records), "targets", len(models), "new_check_runs", len(checks))
	return nil
}

// tracesBehind are the traces of the records' recordings, as far as there are.
func tracesBehind(records []*registry.Record) (out []proto.Digest) {
	for _, rec := range records {
		if run := rec.Recording(); run != nil && run.Trace != nil {
			out = append(out, run.Trace.Digest)
		}
	}
	return out
}

// pointOf is a recording as a fit takes it; what was not metered is 0.
func pointOf(rec *registry.Record) fit.Point {
	m := rec.Recording().Meters
	return fit.Point{
		SeqLen: rec.Cell.SeqLen, Batch: rec.Cell.Batch, Chunk: rec.Cell.ChunkSize,
		Allocated: metered(m.PeakAllocated), Reserved: metered(m.PeakReserved), Process: metered(m.ProcessPeak),
		Weights: metered(m.Weights), Context: metered(m.Context), LoadedReserved: metered(m.LoadedReserved),
	}
}

func metered(b *proto.Bytes) int64 {
	if b == nil {
		return 0
	}
	return int64(*b)
}
