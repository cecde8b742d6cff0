package jobchange

import (
	"strings"
	"unicode"

	"github.com/oomfleet/oomfleet/proto"
)

// UsableHabits returns what may be stored and shown of the habits that an agent has sent. It mends an odd name and does
// not drop it, since the doubt would go with it.
func UsableHabits(sent proto.Habits) (usable proto.Habits) {
	for _, name := range sent.Leftovers[:min(len(sent.Leftovers), proto.MaxHabitNames)] {
		usable.Leftovers = append(usable.Leftovers, usableName(name))
	}
	for _, name := range sent.Removed[:min(len(sent.Removed), proto.MaxHabitNames)] {
		usable.Removed = append(usable.Removed, usableName(name))
	}
	for _, variable := range sent.Withheld[:min(len(sent.Withheld), proto.MaxWithheldVariables)] {
		variable.Name = usableName(variable.Name)
		usable.Withheld = append(usable.Withheld, variable)
	}
	return usable
}

func usableName(name string) string { return usableText(name, proto.MaxHabitNameBytes) }

func usableText(text string, maxBytes int) string {
	text = strings.ToValidUTF8(text[:min(len(text), maxBytes)], "?")
	printable := func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return '?'
	}
	return strings.Map(printable, text)
}
