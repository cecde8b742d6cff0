package predict

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Fit computes a group's coefficients and commits them, with the check runs that test them next.
// A group that cannot be
// fitted gets none, and the log says so once a term of leadership. An error means that the commit
// did not come through.
func (pr *Predictor) Fit(ctx context.Context, f plan.Fit) error {
	var failed error
	committed := false
	err := pr.Panics.Do(recovery.Fit, aboutTraces(tracesBehind(f.Records)), func() error {
		peaks, err := fitPeaks(f)
		commit := func(limits []proto.Coefficients, checks []registry.AddCheck) error {
			if committed = len(peaks)+len(limits) > 0; !committed {
				return nil
			}
			return pr.commit(ctx, f, slices.Concat(peaks, limits), checks)
		}
		if f.Inputs == "" {
			failed = commit(nil, nil)
		} else {
			failed = pr.fitLimits(ctx, f, commit)
		}
		return err
	})
	stays := pr.Registry.View().Coefficients[f.Key] != nil && f.Inputs != "" // the served formulas needed no draft
	if failed == nil && (!committed && !stays || recovery.Reason(err) != "") {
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

// fitPeaks fits the peaks of a group's recordings. One recording serves all allocator settings,
// so a group may have too few of its own. Then the peaks that replay gave are used too.
func fitPeaks(f plan.Fit) ([]proto.Coefficients, error) {
	var recorded, replayed []fit.Point
	weights, outside := fixedMemory(f)
	for _, rec := range f.Records {
		if p := rec.Prediction; rec.Recording() != nil {
			recorded = append(recorded, pointOf(rec))
		} else if p != nil && p.PeakReserved > 0 {
			point := fit.Point{SeqLen: rec.Cell.SeqLen, Batch: rec.Cell.Batch, Chunk: rec.Cell.ChunkSize,
				Allocated: int64(p.PeakAllocated), Reserved: int64(p.PeakReserved), Weights: int64(weights)}
			if outside > 0 {
				point.Process, point.Context = int64(p.PeakReserved+outside), int64(outside)
			}
			replayed = append(replayed, point)
		}
	}
	models, err := fit.Fit(recorded, fit.Options{})
	if errors.Is(err, fit.ErrTooFewPoints) && len(replayed) > 0 {
		models, err = fit.Fit(append(recorded, replayed...), fit.Options{})
		for i := range models {
			models[i].Notes = append(models[i].Notes, fmt.Sprintf("the peaks of %d cells are replayed under these settings, not measured", len(replayed)))
		}
	}
	if err != nil {
		return nil, err
	}
	documents := make([]proto.Coefficients, 0, len(models))
	for _, m := range models {
		text, err := json.Marshal(m)
		if err != nil {
			return nil, fmt.Errorf("encode the fitted formula for %s memory: %w", m.Target, err)
		}
		documents = append(documents, proto.Coefficients{
			Group: f.Group, QuotaKind: f.Key.QuotaKind, Origin: f.Key.Origin, Target: string(m.Target),
			ResidualMaxRel: m.ResidualMaxRel,
			Domain:         proto.Domain{SeqLen: m.Domain.SeqLen, Batch: m.Domain.Batch},
			Points:         m.Points, Notes: m.Notes, Model: text,
			Terms: lists.Map(m.Terms, func(t fit.Term) proto.Term { return proto.Term(t) }),
		})
	}
	return documents, nil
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
