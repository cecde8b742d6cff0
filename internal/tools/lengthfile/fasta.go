package lengthfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
)

// Linker is how many glycines ESMFold puts between two chains.
const Linker = 25

// ErrAlignment is returned for an alignment that cannot be read as a list of proteins.
var ErrAlignment = errors.New(`this is a multiple sequence alignment, and ESMFold folds single sequences: give a FASTA file with only the sequences to fold, without gaps, and join the chains or copies of a complex with ":"`)

var (
	// chainHeader is how Boltz (>A|protein) and Chai (>protein|name=a) head one part of a complex.
	chainHeader = regexp.MustCompile(`^>(?:\w{1,2}\|(?:protein|dna|rna|smiles|ccd)(?:\||$)|(?:protein|dna|rna|ligand)\|name=)`)
	// a3mHeader is ColabFold's first line, the chains' lengths and copies, or HH-suite's.
	a3mHeader = regexp.MustCompile(`^#(?:[0-9,]+\s+[0-9,]+$|A3M)`)
	// alignmentHeader begins the Stockholm, Clustal and NEXUS formats.
	alignmentHeader = regexp.MustCompile(`^(?:# STOCKHOLM|CLUSTAL\b|MUSCLE \(|#NEXUS)`)
	// bareSequence is a line that may be a record without its header, and so is no title.
	bareSequence = regexp.MustCompile(`^(?:[AC-IK-NP-TV-Y:/*-]+|[A-Za-z:/*-]{30,})$`)
)

// SequenceLength returns how many residues the model sees of a Record's Sequence.
func SequenceLength(sequence string) int {
	return len(sequence) + (Linker-1)*strings.Count(sequence, ":")
}

// sequence collects the lines of one sequence.
type sequence struct {
	residues    []byte
	gaps, lower int
	beforeStop  int // residues before the first stop sign that follows one
	// problem is why a line cannot be part of a protein.
	problem string
}

// add appends a line. Gaps, stop signs and position numbers are dropped.
func (s *sequence) add(line string) error {
	if s.problem == "" && (isWords(line) || len(s.residues) == 0 && isMissing(line)) {
		s.problem = describeCell(line)
	}
	for i, r := range line {
		switch {
		case 'A' <= r && r <= 'Z':
			s.residues = append(s.residues, byte(r))
		case 'a' <= r && r <= 'z':
			s.residues = append(s.residues, byte(r-'a'+'A'))
			s.lower++
		case r == ':' || r == '/':
			if n := len(s.residues); n > 0 && s.residues[n-1] != ':' {
				s.residues = append(s.residues, ':')
				if s.beforeStop == n { // it ended a chain
					s.beforeStop = 0
				}
			}
		case r == '-':
			s.gaps++
		case s.isStop(line[:i], r):
			s.beforeStop = cmp.Or(s.beforeStop, len(s.residues))
		case r == '_':
			const problem = `"_" is not an amino acid; if it is a stop, write "*"`
			return notProtein{errors.New(problem), problem}
		case r == '>':
			return errors.New("a record begins in the middle of the line: put a line break before the >")
		case !strings.ContainsRune(". \t\n0123456789", r):
			return notProtein{fmt.Errorf("%q is not a residue: use one-letter amino acid codes", r), fmt.Sprintf("%q is not an amino acid", r)}
		}
	}
	if len(s.residues) > maxResidues {
		return fmt.Errorf("a sequence has more than %d residues: give proteins, not a genome", maxResidues)
	}
	return nil
}

// isStop reports whether a sign marks a stop codon, given the part of its line before it.
func (s *sequence) isStop(before string, sign rune) bool {
	switch sign {
	case '.': // as gffread writes it
		return before != "" && unicode.IsLetter(rune(before[len(before)-1]))
	case '_': // as translation scripts write it; after small letters it is more likely part of a name
		return s.lower == 0
	}
	return sign == '*'
}

const maxResidues = 1_000_000

func (s *sequence) text() string { return string(bytes.TrimSuffix(s.residues, []byte(":"))) }

// alignmentCheck recognises an alignment: records with gaps or insertions that all have
// the same number of columns. A3M does not count its lower-case insertions as columns.
type alignmentCheck struct {
	records, columns, matches            int
	gapped, columnsDiffer, matchesDiffer bool
}

func (a *alignmentCheck) add(s *sequence) {
	columns := len(s.residues) + s.gaps
	if a.records++; a.records == 1 {
		a.columns, a.matches = columns, columns-s.lower
	}
	a.gapped = a.gapped || s.gaps > 0
	a.columnsDiffer = a.columnsDiffer || columns != a.columns
	a.matchesDiffer = a.matchesDiffer || columns-s.lower != a.matches || s.lower == len(s.residues)
}

func (a *alignmentCheck) isAlignment() bool {
	if a.columnsDiffer {
		return !a.matchesDiffer
	}
	return a.gapped && a.records > 1
}

// fasta is the state of a file from its first record on.
type fasta struct {
	record    Record
	header    string
	sequence  sequence
	alignment alignmentCheck
	backbone  string // the name of the last record that was not a sample of ProteinMPNN
}

// beginFASTA takes what stands above the first record for a title, unless that would lose an input.
func (s *scan) beginFASTA() error {
	for _, line := range s.top {
		if a3mHeader.MatchString(line) {
			s.stray = ErrAlignment
			return s.stray
		}
		if s.stray != nil && bareSequence.MatchString(line) {
			return s.stray
		}
	}
	if len(s.held) == 1 && s.held[0].Name != "" && s.table == nil { // like "Targets 2026"
		s.note(fmt.Sprintf("line %d as a title", s.held[0].Line))
		s.held = nil
	}
	s.fasta, s.table, s.stray = &fasta{}, nil, nil
	if !s.hasRecords() {
		s.column = ""
	}
	return s.release()
}

func (s *scan) readFASTALine(text string) error {
	switch {
	case text == "", text[0] == '#', text[0] == ';', strings.HasPrefix(text, "```"):
		return nil
	case text[0] != '>':
		err := s.fasta.sequence.add(strings.TrimRight(text, ",;"))
		if s.canSkip(err) {
			s.fasta.sequence.problem = describeProblem(err)
			return nil
		}
		return err
	case strings.Contains(text, "|") && chainHeader.MatchString(text):
		return fmt.Errorf(`%.40q is one chain of a complex, and the model folds all chains at once: join them with ":" in one record, or give the length of each whole complex on a line`, text)
	}
	err := s.endRecord()
	s.fasta.record, s.fasta.header = Record{Name: s.fasta.readName(text[1:]), Line: s.number}, text[1:]
	return err
}

func (s *scan) endRecord() error {
	f := s.fasta
	if f == nil || f.record.Line == 0 {
		return nil
	}
	defer func() { f.sequence = sequence{residues: f.sequence.residues[:0]} }()
	f.record.Sequence = f.sequence.text()
	if problem := f.sequence.findProblem(); s.skip != nil && problem != "" {
		if f.sequence.hasInnerStop() { // the dots may be an alignment's
			f.alignment.add(&f.sequence)
		}
		return s.skipRecord(f.record, problem)
	}
	if f.record.Sequence == "" {
		s.note(fmt.Sprintf("nothing from line %d, a record without residues", f.record.Line))
		return nil
	}
	if f.sequence.hasInnerStop() {
		s.note(fmt.Sprintf("past a stop sign (*) inside the record on line %d, joining both sides", f.record.Line))
	}
	f.alignment.add(&f.sequence)
	f.record.Length = SequenceLength(f.record.Sequence)
	return s.add(f.record)
}
