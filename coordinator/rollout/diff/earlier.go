package diff

import "strings"

// MarkEarlier says first in the conclusion that the GPUs or the job have changed again, and takes back its all-clear.
// The action stays, since it decides whether the rollout is open.
func (l *Lead) MarkEarlier() {
	const noneChanged = "no cap or reserve had to change"
	const nothingChanged = "nothing had to change"
	inThePast := strings.NewReplacer(
		nothingToDo+": "+allCanStay, noneChanged,
		capitalize(nothingToDo)+": "+allCanStay, capitalize(noneChanged),
		allCanStay, noneChanged,
		capitalize(allCanStay), capitalize(noneChanged),
		nothingToDo, nothingChanged,
		capitalize(nothingToDo), capitalize(nothingChanged),
		" "+capsCanStay, "",
		" "+reservesCanStay, "",
	)
	l.Earlier = true
	const isEarlier = "This report is on an earlier change, so today's amounts may differ."
	if l.RolledBack { // its first words say so already
		l.Conclusion = inThePast.Replace(l.Conclusion) + " " + isEarlier
		return
	}
	l.Conclusion = isEarlier + " " + inThePast.Replace(l.Conclusion)
}
