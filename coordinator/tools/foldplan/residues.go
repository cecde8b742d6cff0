package foldplan

import (
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// nonStandard are the letters beyond the twenty amino acids. ESMFold reads them all as X, which has no atoms.
const nonStandard = "BJOUXZ"

// unknownResidues notes the proteins that have such letters.
type unknownResidues struct {
	proteins int
	// examples name the first of those proteins, each with its first such letter.
	examples []string
}

func (u *unknownResidues) see(name, sequence string) {
	at := strings.IndexAny(sequence, nonStandard)
	if at < 0 {
		return
	}
	u.proteins++
	const mostExamples = 3
	if len(u.examples) < mostExamples {
		position := at + 1 - strings.Count(sequence[:at], ":")
		u.examples = append(u.examples, fmt.Sprintf("%.60q (%c at %d)", name, sequence[at], position))
	}
}

// addNote adds a note on those proteins, if there are any.
func (u *unknownResidues) addNote(notes []string) []string {
	if u.proteins == 0 {
		return notes
	}
	names := strings.Join(u.examples, ", ")
	if more := u.proteins - len(u.examples); more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	return lists.AddNew(notes, "unknown residues get no atoms, which leaves gaps in the structures of "+names+
		"; ESMFold reads B, J, O, U and Z as X, so write a similar amino acid if you know one, such as C for U")
}
