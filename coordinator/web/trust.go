package web

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/health"
)

// trustVerdict says whether some amounts can be trusted. It only words the warnings of an answer, and judges nothing.
type trustVerdict struct {
	Headline, Class string
	// Cause is the doubt that matters most, or empty if there is none. Most end with their own remedy, and Next is set
	// only for one that does not.
	Cause, Next string
	// Others are the remaining doubts, which are folded away.
	Others []string
}

// verdictOn returns the one verdict on all of some answers.
func verdictOn(answers ...answer.Recommendation) trustVerdict {
	var all answer.Recommendation
	isOverCard := false
	for _, r := range answers {
		all = all.WithWarnings(r.WarningList())
		all.NotCoveredGPUs = append(all.NotCoveredGPUs, r.NotCoveredGPUs...)
		isOverCard = isOverCard || r.OverCard()
	}

	warnings := all.WarningList()
	label, word := wording.Trust(warnings)
	v := trustVerdict{Headline: label + ": " + word, Class: good}
	if warnings.Trusted() {
		if warnings.Has(warning.Simulated) {
			v.Class = unknown
		}
		return v
	}

	v.Class = health.Warning
	doubts := warnings.Doubts()
	slices.SortStableFunc(doubts, func(a, b warning.Warning) int {
		return rankDoubt(a, all.IsBuiltIn()) - rankDoubt(b, all.IsBuiltIn())
	})
	messages := doubts.Messages()
	v.Cause = messages[0]
	v.Others = messages[1:]

	hosts := describeUncovered(warnings, all.NotCoveredGPUs).Summary
	switch {
	case doubts[0].Code == warning.NotCovered && hosts != "":
		v.Cause = hosts
		v.Others = messages
	case v.Cause == notSweptStandIn && isOverCard: // its cell would only fail
		v.Next = "choose a shorter input, a smaller batch or other settings"
	case v.Cause == notSweptStandIn:
		v.Next = "add this size to the job's matrix, and submit that again"
	}
	return v
}

// rankDoubt puts first the doubt that has to be removed first.
func rankDoubt(w warning.Warning, isBuiltIn bool) int {
	switch {
	case isBuiltIn && w.Code == warning.StandIn: // the others are about the built-in data, and not about the fleet
		return 0
	case w.Code == warning.Stale:
		return 1
	case w.Code == warning.SweepFailed:
		return 2
	case w.Code == warning.Untested: // this follows from most of the others
		return 5
	case w.Code == warning.BeyondSweep:
		return 4
	}
	return 3
}

// listNotes returns the warnings of an answer that its verdict does not have.
func listNotes(r answer.Recommendation) []string {
	return warning.List(lists.Keep(r.WarningList(), warning.Warning.IsNote)).Messages()
}
