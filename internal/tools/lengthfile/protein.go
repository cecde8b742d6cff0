package lengthfile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/base/plaintext"
	"github.com/oomfleet/oomfleet/internal/tools/table"
)

// EachProtein is Each for a caller that folds the sequences. A record that is not a protein
// does not end the reading: visit gets it with the problem, which is empty for all others.
func EachProtein(in io.Reader, visit func(r Record, problem string) error) (File, error) {
	in, err := table.Open(in, sheetText)
	if err != nil {
		return File{}, err
	}
	visitDecoded := func(r Record, problem string) error {
		if plaintext.CheckLetters(r.Name+problem) != nil { // results are saved under the name
			return fmt.Errorf("%.40q: %s", r.Name, cmp.Or(problem, "the name cannot be read"))
		}
		return visit(r, problem)
	}
	s := scan{seen: map[int]bool{}, skipping: skipping{skip: visitDecoded}}
	s.visit = func(r Record) error {
		if s.fasta != nil {
			return visitDecoded(r, findNucleotides(r.Sequence, s.fasta.header))
		}
		return visitDecoded(r, findNucleotides(r.Sequence, r.Name))
	}
	return s.read(in)
}

// skipping is the part of a scan that only EachProtein uses.
type skipping struct {
	// skip receives the records that are not proteins. If it is nil, they are errors or notes.
	skip    func(r Record, problem string) error
	skipped bool
	// sequenceColumn says which columns had the sequences, once a row had one.
	sequenceColumn string
}

// notProtein is an error in one record's sequence, which leaves the other records readable.
type notProtein struct {
	error
	problem string
}

func describeProblem(err error) string {
	e, _ := errors.AsType[notProtein](err)
	return e.problem
}

func (s *scan) canSkip(err error) bool { return s.skip != nil && describeProblem(err) != "" }

func (s *scan) skipRecord(r Record, problem string) error {
	s.skipped = true
	if err := s.release(); err != nil {
		return err
	}
	return s.skip(r, problem)
}

// placeholder matches what databases write in place of a sequence, like BioMart's "Sequence unavailable".
// A first word of ten letters is a block of a sequence, as GenBank prints them.
var placeholder = regexp.MustCompile(`^(?:[A-Z][a-z]{1,8} [a-z]+\b|(?i:.*(?:unavailable|not[ _]?(?:available|found)|no[ _]sequence)))`)

func isWords(line string) bool {
	const longest = 80
	hasWords := len(line) <= longest && strings.ContainsAny(line, " _Uu") // spares ordinary lines the regexp
	return hasWords && placeholder.MatchString(line)
}

func describeCell(text string) string {
	if text == "" {
		return "it has no sequence"
	}
	return fmt.Sprintf("%.40q is not a sequence", text)
}

func (s *sequence) hasInnerStop() bool { return s.beforeStop > 0 && s.beforeStop < len(s.text()) }

// findProblem returns why the sequence is not a protein, or "".
func (s *sequence) findProblem() string {
	switch {
	case s.problem != "":
		return s.problem
	case len(s.residues) == 0:
		return describeCell("")
	case s.hasInnerStop():
		return fmt.Sprintf("it has a stop (*, _ or .) after residue %d; cut it there to fold it", s.beforeStop)
	}
	return ""
}

var (
	// ProteinMPNN heads a backbone ">name, score=..." and its designs ">T=0.1, sample=1, ...".
	mpnnSample = regexp.MustCompile(`^T=([0-9.]+), *sample=(\d+)`)
	// LigandMPNN heads a design ">name, id=1, ...".
	mpnnNamed = regexp.MustCompile(`^([^,=]+), *(?:id=(\d+)|score=|T=)`)
	// ColabDesign, which runs ProteinMPNN after RFdiffusion, heads a design ">design:0 n:1|mpnn:1.4|...".
	colabDesign = regexp.MustCompile(`^design:(\d+) n:(\d+)`)
)

// readName returns a record's name: the first word of its header, or for a design its backbone and number.
func (f *fasta) readName(header string) string {
	header = strings.TrimSpace(header)
	if m := colabDesign.FindStringSubmatch(header); m != nil {
		return nameColabDesign(m[1], m[2])
	}
	if strings.Contains(header, ",") {
		if m := mpnnSample.FindStringSubmatch(header); m != nil {
			return cmp.Or(f.backbone, "design") + "_T" + m[1] + "_sample" + m[2]
		}
		if m := mpnnNamed.FindStringSubmatch(header); m != nil {
			f.backbone = strings.Clone(m[1])
			if m[2] != "" {
				return f.backbone + "_id" + m[2]
			}
			return f.backbone
		}
	}
	if end := strings.IndexAny(header, " \t"); end >= 0 {
		header = header[:end]
	}
	f.backbone = strings.Clone(header)
	return f.backbone
}

// nameColabDesign returns the name that ColabDesign gives a design's own PDB file.
func nameColabDesign(design, n string) string { return "design" + design + "_n" + n }

// readName returns a row's name. ColabDesign's table numbers the backbones in "design", and their sequences in "n".
func (t *header) readName(cells []string) string {
	if next := t.nameAt + 1; next < len(cells) && t.names[t.nameAt] == "design" && t.names[next] == "n" && isLength(cells[t.nameAt]) {
		return nameColabDesign(cells[t.nameAt], cells[next])
	}
	return strings.Clone(strings.TrimPrefix(cells[t.nameAt], ">"))
}

const (
	// chainWord names a chain by itself. chainRole does so only beside "sequence" or "chain".
	chainWord    = `(?:(?:heavy|light)(?:[ _.-]*chain)?|v[hl]|[hl]c|chain[ _.-]*[a-z0-9]|(?:alpha|beta)[ _.-]*chain)`
	chainRole    = `(?:` + chainWord + `|binder|target|antigen|receptor|peptide|alpha|beta|[a-z0-9])`
	sequenceWord = `(?:sequence|seq|aa)`
)

var (
	chainName = regexp.MustCompile(`(?i)^\W*(?:` + chainWord + `|` + chainRole + `(?:[ _.-]*` + sequenceWord + `)+|(?:` +
		sequenceWord + `[ _.-]*)+` + chainRole + `)\W*$`)
	// qualifier may stand anywhere in the name of a chain's column, as in "vh_protein_sequence".
	qualifier = regexp.MustCompile(`(?i)[ _.-]*(?:protein|alignment|full|amino[ _]?acids?)`)
	// An antibody has one chain of each kind, which a table may give in several forms.
	antibodyChains = []*regexp.Regexp{regexp.MustCompile(`(?i)heavy|vh|hc`), regexp.MustCompile(`(?i)light|vl|lc`)}
	aminoAcids     = regexp.MustCompile(`(?i)aa|protein|amino`)
	// wholeSequence is a column of whole proteins under another name than "sequence".
	wholeSequence = regexp.MustCompile(`(?i)^\W*(?:(?:full|binder|design(?:ed)?|generated|mutated|mutant|variant|vhh|nanobody)[ _.-]*` +
		sequenceWord + `|` + sequenceWord + `[ _.-]*aa)\W*$`)
	// someProtein is a cell that is too long for a word, and has a letter that DNA lacks.
	someProtein = regexp.MustCompile(`^[A-Z]{15,}[EFILPQ][A-Z]{14,}$`)
	// designName is a column of names where no column is called "name" or "id", like BindCraft's "Design".
	designName = regexp.MustCompile(`(?i)^\W*(?:(?:design|binder|antibody|variant|clone|construct|therapeutic|mutant|pdb)(?:[ _.-]*(?:id|name))?|description|label|tag)\W*$`)
)

// findNameColumn returns the column of names, or -1. All designs of a table may have the same target.
func findNameColumn(names []string) int {
	at, design := slices.IndexFunc(names, idName.MatchString), slices.IndexFunc(names, designName.MatchString)
	if at < 0 || design >= 0 && strings.EqualFold(names[at], "target") {
		return design
	}
	return at
}

// findChainColumns returns the columns of two or more chains, or else the first one
// whose name says that it holds whole proteins, or nil.
func findChainColumns(names []string) (chains []int) {
	for i, name := range names {
		if chainName.MatchString(strings.TrimLeft(qualifier.ReplaceAllString(name, ""), " _.-")) {
			chains = append(chains, i)
		}
	}
	for _, kind := range antibodyChains {
		best := -1 // the first form, unless only a later one is said to be amino acids
		for _, at := range chains {
			if kind.MatchString(names[at]) && (best < 0 || aminoAcids.MatchString(names[at]) && !aminoAcids.MatchString(names[best])) {
				best = at
			}
		}
		chains = slices.DeleteFunc(chains, func(at int) bool { return at != best && kind.MatchString(names[at]) })
	}
	if len(chains) >= 2 {
		return chains
	}
	if at := slices.IndexFunc(names, wholeSequence.MatchString); at >= 0 {
		return []int{at}
	}
	return nil
}

// joinSequence returns a row's sequence as it is written, with ":" between the columns of chains.
func (t *header) joinSequence(cells []string) string {
	if t.sequenceAt >= 0 {
		return cells[t.sequenceAt]
	}
	var chains []string
	for _, at := range t.chains {
		if len(cells[at]) > 1 && !isMissing(cells[at]) { // one letter is a chain's label
			chains = append(chains, cells[at])
		}
	}
	return strings.Join(chains, ":")
}

func (t *header) describeSequences() string {
	quoteName := func(at int) string { return fmt.Sprintf("%.40q", t.names[at]) }
	switch {
	case t.sequenceAt >= 0:
		return "the sequences in column " + quoteName(t.sequenceAt)
	case len(t.chains) == 1:
		return "the sequences in column " + quoteName(t.chains[0])
	}
	return "the chains in the columns " + strings.Join(lists.Map(t.chains, quoteName), " and ")
}

// describeUnread names a further column that holds proteins, since the user may have meant it as a chain.
func (t *header) describeUnread() string {
	for at, cell := range t.firstRow {
		if at != t.sequenceAt && !slices.Contains(t.chains, at) && someProtein.MatchString(cell) {
			return fmt.Sprintf(`, but not those in %.40q (to fold columns together, call them "chain_A", "chain_B" and so on)`, t.names[at])
		}
	}
	return ""
}
