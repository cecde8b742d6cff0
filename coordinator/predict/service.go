package predict

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/envelope"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// probesPerPiece is at how many sizes a served piece is compared with today's evidence, beside its corners and the
// sizes that were run.
const probesPerPiece = 8

// staysInService reports whether a group's committed formulas may be served until their successor is finished. They
// may unless today's evidence shows them to be too low. A draft must also have every swept size. The set may be nil.
func staysInService(set *registry.CoefficientSet, g envelope.Group) bool {
	if set == nil {
		return false
	}
	formulas := formulaset.Set(set.Models)
	sizes := formulas.Sizes()
	isLeftOut := func(at envelope.Size) bool { return !sizes.Contains(at.SeqLen, at.Batch) }
	if !set.IsFinished() && slices.ContainsFunc(g.Swept, isLeftOut) {
		return false
	}
	if sizes.Without(g.Holes...).Count() < sizes.Count() {
		return false
	}
	isTooLow := func(piece proto.Coefficients) bool { return isPieceTooLow(piece, g) }
	return !slices.ContainsFunc(formulas.Target(proto.TargetCap), isTooLow)
}

// isPieceTooLow reports whether a job would run out of memory under a cap formula, as far as the sizes that were run
// and a sample of others tell. So it is if check runs have since called for a larger margin, or its evidence is gone.
func isPieceTooLow(piece proto.Coefficients, g envelope.Group) bool {
	missShare := piece.LimitModel().MissShare
	for _, at := range slices.Concat(g.Swept, g.Others, sampleDomain(piece.Domain)) {
		if !piece.Domain.Contains(at.SeqLen, at.Batch) {
			continue
		}
		served := piece.Bytes(at.SeqLen, at.Batch)
		e, _ := g.Find(at.SeqLen, at.Batch, served.RoundDown(proto.DefaultStep), true)
		if e.AllocatorNeed() > served { // the floor may have been taken for the boundary, and then been added to
			e, _ = g.Find(at.SeqLen, at.Batch, 0, false)
		}
		if e.Boundary == 0 || e.AllocatorNeed() > served || e.Missed > missShare {
			return true
		}
	}
	return false
}

// sampleDomain returns the corners of a domain and some sizes within. Irrational steps avoid round lengths.
func sampleDomain(d proto.Domain) (sizes []envelope.Size) {
	for _, length := range d.SeqLen {
		for _, batch := range d.Batch {
			sizes = append(sizes, envelope.Size{SeqLen: length, Batch: batch})
		}
	}
	pick := func(r proto.Range, x float64) int {
		_, fraction := math.Modf(x)
		return r[0] + int(fraction*float64(r[1]-r[0]+1))
	}
	for i := 1.0; i <= probesPerPiece; i++ {
		sizes = append(sizes, envelope.Size{SeqLen: pick(d.SeqLen, i*math.Phi), Batch: pick(d.Batch, i*math.Sqrt2)})
	}
	return sizes
}

// addChecks commits check runs together with the formulas that are served already, which makes no revision.
func (pr *Predictor) addChecks(ctx context.Context, served *registry.CoefficientSet, checks []registry.AddCheck) error {
	if len(checks) == 0 {
		return nil
	}
	set := registry.SetCoefficients{Key: served.Key, Models: served.Models, Evidence: served.Evidence, Checks: checks}
	reply, err := pr.Registry.Propose(ctx, registry.Command{SetCoefficients: &set})
	if err != nil {
		return fmt.Errorf("commit check runs: %w", err)
	}
	if reply.Refused != "" {
		return fmt.Errorf("the fleet's database rejected the check runs: %s", reply.Refused)
	}
	pr.Log.Info("check runs planned, the formulas stay in service", "group", served.Key.Group,
		"revision", served.Revision, "new_check_runs", len(checks))
	return nil
}

// leaveOutAbandoned stops the cells of cancelled sweeps from widening a finished formula. They remain evidence.
func leaveOutAbandoned(view registry.View, key registry.GroupKey, swept []*registry.Record) []*registry.Record {
	set := view.Coefficients[key]
	if !set.IsFinished() {
		return swept
	}
	served := formulaset.Set(set.Models).Sizes()
	wanted := slices.DeleteFunc(slices.Clone(swept), func(rec *registry.Record) bool {
		return view.IsAbandoned(rec) && !served.Contains(rec.Cell.SeqLen, rec.Cell.Batch)
	})
	if len(wanted) == 0 {
		return swept
	}
	return wanted
}
