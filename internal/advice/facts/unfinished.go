package facts

import (
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// IsBeingTested reports whether the job has check runs, but only from sweeps that have not finished with them. A round
// may pass, and the next one show a jump, so these vouch for nothing yet. Each fit either orders a further round or
// ends the testing. fit is the job's last one.
func (k *Knowledge) IsBeingTested(fit *Fit, checks []*Fact) bool {
	if len(checks) == 0 {
		return false
	}
	isUnfinished := map[proto.MatrixID]bool{}
	isOpen := func(t *Traits) bool { return t.isOpenCheck && k.MatchesTorch(t) }
	for f := range k.own.Select(Filter{Domain: Everywhere(), Test: isOpen}) {
		isUnfinished[f.record.Check.Sweep] = true
	}
	for _, f := range checks {
		settled := f.record.Settled
		isRepeated := settled.Revision > 1
		isOfFit := f.Cell.QuotaKind == fit.Stored.Key.QuotaKind
		if isOfFit && !isRepeated && settled.Index > fit.Stored.LastFitted() {
			isUnfinished[f.Check.Sweep] = true
		}
	}
	vouches := func(f *Fact) bool { return f.Traits.hasPassedCheck && !isUnfinished[f.Check.Sweep] }
	return len(isUnfinished) > 0 && !slices.ContainsFunc(checks, vouches)
}
