package diff

import (
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
)

// The sentences with which a conclusion gives the all-clear.
const (
	allCanStay      = "every cap and reserve can stay"
	nothingToDo     = "nothing to do"
	capsCanStay     = "The caps can stay."
	reservesCanStay = "The reserves can stay."
)

// mostNamedJobs is how many names a conclusion has. The report's section has all.
const mostNamedJobs = 5

// NoteOtherJobs limits a conclusion to its own sweep, because the matrices with these names do not cover the new stack.
// The action stays, since it decides whether this sweep's rollout is open.
func (l *Lead) NoteOtherJobs(names []string) {
	if len(names) == 0 {
		return
	}
	const ownCanStay = "this sweep's caps and reserves can stay"
	const ownUnchanged = "this sweep needs no change"
	narrower := strings.NewReplacer(
		nothingToDo+": "+allCanStay, ownCanStay,
		capitalize(nothingToDo)+": "+allCanStay, capitalize(ownCanStay),
		allCanStay, ownCanStay,
		capitalize(allCanStay), capitalize(ownCanStay),
		nothingToDo, ownUnchanged,
		capitalize(nothingToDo), capitalize(ownUnchanged),
		capsCanStay, "This sweep's caps can stay.",
		reservesCanStay, "This sweep's reserves can stay.",
	)
	others := statustext.OneLine(lists.JoinFirst(names, mostNamedJobs))
	l.Conclusion = narrower.Replace(l.Conclusion) + " Not covered yet: " + others + "."
}

// NoteOtherJobs also lists them all.
func (r *Report) NoteOtherJobs(names []string) {
	if len(names) == 0 {
		return
	}
	r.Lead.NoteOtherJobs(names)
	r.OtherJobs = names
	section := Section{Title: "Jobs that this rollout has not covered", Lines: []string{
		"The answers of " + statustext.OneLine(strings.Join(names, ", ")) + " may not hold after it.",
		"Run " + statustext.RemeasureCommand + ". fleetctl cluster status says what each of them lacks.",
	}}
	r.Sections = slices.Insert(slices.Clone(r.Sections), 0, section)
}
