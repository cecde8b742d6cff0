package predict

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Fit computes a group's coefficients and commits them. A group that cannot be
// fitted gets none, and the log says so once a term of leadership. An error means that the commit
// did not come through.
func (pr *Predictor) Fit(ctx context.Context, f plan.Fit) error {
	key, records := f.Key, f.Records
	var models []proto.Coefficients
	err := pr.Panics.Do(recovery.Fit, aboutTraces(tracesBehind(records)), func() (err error) {
		models, err = coefficients(records)
		return err
	})
	if err != nil {
		pr.metrics.fits.WithLabelValues(fitRefused).Inc()
		pr.Log.Info("no memory formula could be fitted for this group of cells", "group", key.Group, "quota_kind", key.QuotaKind, "origin", key.Origin,
			"recordings", len(records), "why", err)
		return nil
	}
	set := registry.SetCoefficients{Key: key, Models: models}
	for _, rec := range records {
		set.Evidence = append(set.Evidence, rec.Recording().Task)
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
		"recordings", len(records), "targets", len(models))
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

// coefficients fits the recordings of one group; they are never empty.
func coefficients(records []*registry.Record) ([]proto.Coefficients, error) {
	points := make([]fit.Point, 0, len(records))
	for _, rec := range records {
		points = append(points, pointOf(rec))
	}
	models, err := fit.Fit(points, fit.Options{})
	if err != nil {
		return nil, err
	}
	documents := make([]proto.Coefficients, 0, len(models))
	for _, m := range models {
		text, err := json.Marshal(m)
		if err != nil {
			return nil, fmt.Errorf("encode the fitted formula for %s memory: %w", m.Target, err)
		}
		c := proto.Coefficients{
			Group: records[0].Group(), QuotaKind: records[0].Cell.QuotaKind, Origin: records[0].Key.Origin, Target: string(m.Target),
			ResidualMaxRel: m.ResidualMaxRel,
			Domain:         proto.Domain{SeqLen: m.Domain.SeqLen, Batch: m.Domain.Batch},
			Points:         m.Points, Notes: m.Notes, Model: text,
		}
		for _, t := range m.Terms {
			c.Terms = append(c.Terms, proto.Term(t))
		}
		documents = append(documents, c)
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
