package trust

import (
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// mostReasons is how many a refusal's message names. Each piece of a formula can have its own.
const mostReasons = 5

// A refusal reaches the users of the API, of the clients and of the commands, so it names an option in both forms.
const (
	toTheEstimate   = "to take the estimate anyway, set allow_untrusted=true (--allow-untrusted)"
	toTheImport     = ", or origin=imported (--origin imported)"
	toTheSimulation = "sweep the job on a real GPU, or ask for origin=simulated (--origin simulated)"
)

// Refusal says why a policy does not take an answer.
type Refusal struct {
	// Doubts are the answer's, without those that the policy lifts.
	Doubts warning.List

	isForProduction bool
	// objections are what production has against the answer besides.
	objections []string
	// isSimulated and isImported say that the answer has that origin, and that nobody asked for it.
	isSimulated, isImported bool
	// isOverCard says that the amount is more than the card has.
	isOverCard bool
	// advice is set if another question may have an answer.
	advice string
}

// IsStale reports whether the coordinator has lost touch with the leader, so that another one may have an answer.
func (r *Refusal) IsStale() bool { return r.Doubts.Has(warning.Stale) }

// HasOnlyDoubts reports whether the policy would take the answer if it were trusted.
func (r *Refusal) HasOnlyDoubts() bool { return len(r.objections) == 0 && !r.isSimulated }

// DoesNotFit reports whether the only doubt is that the job has filled its card, which runs have shown.
func (r *Refusal) DoesNotFit() bool {
	isOnlyReason := r.HasOnlyDoubts() && len(r.Doubts.Without(warning.SweepFailed)) == 0
	return isOnlyReason && r.isOverCard
}

// Error gives the reasons, each of which says how to get a trusted answer, and then the way to the estimate.
func (r *Refusal) Error() string {
	switch {
	case r.DoesNotFit():
		return r.joinReasons()
	case r.isForProduction:
		return "the answer is not safe for production: " + r.joinReasons()
	case r.isSimulated && len(r.Doubts) == 0:
		return "the answer is simulated: " + toTheSimulation
	case r.isSimulated:
		return "the answer is simulated: " + toTheSimulation + "; nor is it trusted: " + r.joinReasons() + "; " +
			toTheEstimate
	case r.isImported:
		return "the answer is not trusted: " + r.joinReasons() + "; " + toTheEstimate + toTheImport
	}
	return "the answer is not trusted: " + r.joinReasons() + "; " + toTheEstimate
}

func (r *Refusal) joinReasons() string {
	gravestFirst := warning.FromReasons(r.Doubts.Reasons())
	all := lists.AddNew(nil, slices.Concat(r.objections, gravestFirst.Messages())...)
	shown := slices.Clip(all[:min(len(all), mostReasons)])
	if more := len(all) - len(shown); more > 0 {
		shown = append(shown, "and "+lists.Counted(more, "more reason"))
	}
	return strings.Join(lists.AddNew(shown, r.advice), "; ")
}
