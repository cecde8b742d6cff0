package lengthfile

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// chain is how Boltz (>A|protein) and Chai (>protein|name=a) head one part of a complex.
var chain = regexp.MustCompile(`^>(?:\w{1,2}\|(?:protein|dna|rna|smiles|ccd)(?:\||$)|(?:protein|dna|rna|ligand)\|name=)`)

// checkRecord refuses the head of a record that is no input of its own.
func checkRecord(head string) error {
	if chain.MatchString(head) {
		return fmt.Errorf("%.40q is one chain of a complex, and the model takes all of them at once: give the length of each whole complex on a line", head)
	}
	return nil
}

// residues counts those of a sequence. Gaps of alignments, stops and positions are none.
func residues(sequence string) (n int, err error) {
	for _, r := range sequence {
		switch {
		case 'A' <= r && r <= 'Z' || 'a' <= r && r <= 'z':
			n++
		case r == ':':
			return 0, errors.New("a colon joins chains, and how long the model's input is then depends on its linker: give a length on each line, linkers included")
		case r == '>':
			return 0, errors.New("a record begins in the middle of the line: put a line break before the >")
		case !strings.ContainsRune("*-. \t\n0123456789", r):
			return 0, fmt.Errorf("%q is no residue", r)
		}
	}
	return n, nil
}
