package lengthfile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/table"
)

// EachProtein is Each for a caller that folds the sequences. A record that is not a protein
// does not end the reading: visit gets it with the problem, which is empty for all others.
func EachProtein(in io.Reader, visit func(r Record, problem string) error) (File, error) {
	in, err := table.Open(in, sheetText)
	if err != nil {
		return File{}, err
	}
	s := scan{seen: map[int]bool{}, skipping: skipping{skip: visit}, visit: func(r Record) error { return visit(r, "") }}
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
		return fmt.Sprintf("it has a stop (* or .) after residue %d; cut it there to fold it", s.beforeStop)
	}
	return ""
}

var (
	// ProteinMPNN heads a backbone ">name, score=..." and its designs ">T=0.1, sample=1, ...".
	mpnnSample = regexp.MustCompile(`^T=([0-9.]+), *sample=(\d+)`)
	// LigandMPNN heads a design ">name, id=1, ...".
	mpnnNamed = regexp.MustCompile(`^([^,=]+), *(?:id=(\d+)|score=|T=)`)
)

// readName returns a record's name: the first word of its header, or for a design its backbone and number.
func (f *fasta) readName(header string) string {
	header = strings.TrimSpace(header)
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

const (
	// chainWord names a chain by itself. chainRole does so only beside "sequence" or "chain".
	chainWord    = `(?:(?:heavy|light)(?:[ _.-]*chain)?|v[hl]|[hl]c|chain[ _.-]*[a-z0-9]|(?:alpha|beta)[ _.-]*chain)`
	chainRole    = `(?:` + chainWord + `|binder|target|antigen|receptor|peptide|alpha|beta|[a-z0-9])`
	sequenceWord = `(?:sequence|seq|aa)`
)

var (
	chainName = regexp.MustCompile(`(?i)^\W*(?:` + chainWord + `|` + chainRole + `(?:[ _.-]*` + sequenceWord + `)+|(?:` +
		sequenceWord + `[ _.-]*)+` + chainRole + `)\W*$`)
	// designName is a column of names where no column is called "name" or "id", like BindCraft's "Design".
	designName = regexp.MustCompile(`(?i)^\W*(?:(?:design|binder|antibody|variant|clone|construct)(?:[ _.-]*(?:id|name))?|description|label|tag)\W*$`)
)

// findNameColumn returns the column of names, or -1. All designs of a table may have the same target.
func findNameColumn(names []string) int {
	at, design := slices.IndexFunc(names, idName.MatchString), slices.IndexFunc(names, designName.MatchString)
	if at < 0 || design >= 0 && strings.EqualFold(names[at], "target") {
		return design
	}
	return at
}

// findChainColumns returns nil unless at least two columns hold chains.
func findChainColumns(names []string) (chains []int) {
	for i, name := range names {
		if chainName.MatchString(name) {
			chains = append(chains, i)
		}
	}
	if len(chains) < 2 {
		return nil
	}
	return chains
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
	if t.sequenceAt >= 0 {
		return fmt.Sprintf("the sequences in column %.40q", t.names[t.sequenceAt])
	}
	var names []string
	for _, at := range t.chains {
		names = append(names, fmt.Sprintf("%.40q", t.names[at]))
	}
	return "the chains in the columns " + strings.Join(names, " and ")
}
