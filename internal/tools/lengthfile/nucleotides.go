package lengthfile

import (
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// findNucleotides returns the problem of a record that has a chain of DNA or RNA, or "".
func findNucleotides(sequence, header string) string {
	for chain := range strings.SplitSeq(sequence, ":") {
		switch {
		case !looksLikeNucleotides(chain, header):
		case len(chain) < len(sequence):
			return "one of its chains looks like DNA or RNA"
		case len(chain) < longNucleotides:
			return `it looks like DNA or RNA; if it is a peptide, write "peptide" in its name`
		default:
			return "it looks like DNA or RNA; translate it first"
		}
	}
	return ""
}

// longNucleotides is the length from which no header makes a protein of A, C, G and T.
const longNucleotides = 30

var (
	peptideHeader = lazyregexp.New(`(?i)peptide|mol:protein|linker|[dr]na[ _-]*bind`)
	nucleicHeader = lazyregexp.New(`(?i)(?:^|[^a-z])(?:[a-z]{0,4}[dr]na|primer|oligo(?:nucleotide)?|aptamer|mol:na|mir)(?:[^a-z]|$)|5'-`)
)

// looksLikeNucleotides judges a chain by its letters. A, C, G, T and N are amino acids too, so
// a short chain needs a mix of them that peptides do not have, or a header that says so.
func looksLikeNucleotides(chain, header string) bool {
	const bases, ambiguous = "ACGTU", "NRYKMSWBDHVXI" // X and I are the PDB's modified bases and inosine
	if chain == "" || strings.Trim(chain, bases+ambiguous) != "" {
		return false
	}
	count, kinds := 0, 0
	for _, base := range bases {
		n := strings.Count(chain, string(base))
		count, kinds = count+n, kinds+min(n, 1)
	}
	isPlain := count+strings.Count(chain, "N") == len(chain)
	switch {
	case len(chain) >= longNucleotides && kinds >= 3 && (isPlain || count*10 >= len(chain)*9):
		return true
	case peptideHeader().MatchString(header):
		return false
	case nucleicHeader().MatchString(header):
		return isPlain || count*3 >= len(chain)*2
	}
	if kinds >= 4 && len(chain) >= 15 && count*5 >= len(chain)*4 { // a primer with a few ambiguous bases
		return true
	}
	hasUracil := strings.Contains(chain, "U") // selenocysteine is rare
	return isPlain && (hasUracil || kinds >= 4 && len(chain) >= 6 || kinds == 3 && len(chain) >= 15 ||
		len(chain) >= longNucleotides && strings.Contains(chain, "C") && strings.Contains(chain, "G"))
}
