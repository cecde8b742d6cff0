package facts

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// The leader finishes a fit only when its cells and check runs have ended, its memory model is built, and no further
// round is wanted. So a finished fit's verdict is the one record that the testing of some sizes is over. Later runs can
// take trust away, but only the next finished fit can give it.

// HasTested reports whether a fit has finished, and has passed at the sizes of one of its pieces. Quotas and formulas
// both need that for a size that has not run.
//
// Releases before 0.11.0 stored no needs, and gave their verdicts by other rules. Today's runs decide for such a fit,
// until there are jumps that it may not know.
func (k *Knowledge) HasTested(fit *Fit, piece proto.Coefficients) bool {
	isOldFit := !fit.IsDraft() && len(fit.Needs()) == 0
	if !isOldFit || piece.Checked.Passed() {
		return piece.Checked.Passed()
	}
	withJumps := k.FindProgramWithJumps()
	return withJumps == nil || withJumps.Index <= fit.LastFitted
}

// IsBeingTested reports whether a fit for the job's settings has begun, and its rounds of check runs have not ended.
func (k *Knowledge) IsBeingTested() bool {
	return slices.ContainsFunc(k.Fits(), func(fit *Fit) bool {
		isOwn := fit.Key.QuotaKind == k.Kind && k.UsesTorch(fit.Group().Torch)
		return isOwn && (fit.IsDraft() || fit.survey().IsNewerThanFit)
	})
}

// HasModelsOf reports whether the job's answers still come from the memory models that a fit has tested.
func (k *Knowledge) HasModelsOf(fit *Fit) bool {
	return slices.Equal(k.ListModelDigests(), fit.programs())
}
