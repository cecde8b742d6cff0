// Package lengthfile reads a job's inputs from the file that people have: FASTA, its
// index, a list, or a table or JSON with a column of lengths or sequences.
//
// A length that is missed or read too short makes a quota too low, so it refuses
// what it cannot read for sure. Text is streamed, so it may be of any size. It does
// not know which lengths a workload takes. Start reading at Each.
package lengthfile

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/plaintext"
	"github.com/oomfleet/oomfleet/internal/tools/table"
)

// File is what a file of lengths says.
type File struct {
	// Lengths are those that differ, shortest first.
	Lengths []int
	// Taken says how the file was understood; it is empty where there was no choice.
	Taken string
	// Alignment is set if the FASTA records are the rows of an alignment.
	Alignment bool
}

// Record is one input.
type Record struct {
	// Name is the first word of a FASTA header, or a row's name. It may be empty.
	Name string
	Line int
	// Length includes the linkers between chains.
	Length int
	// Sequence is in upper case, with ":" between chains. It is empty if the file gives only a length.
	Sequence string
}

const (
	mostTitles = 100 // lines above the header or the first record
	maxNotes   = 5
)

// Read reads a file of any form, with or without gzip.
func Read(in io.Reader) (File, error) { return Each(in, nil) }

// Each is Read, and calls visit for every input in the file's order. An error from
// visit ends the reading and is returned, wrapped.
func Each(in io.Reader, visit func(Record) error) (File, error) {
	in, err := table.Open(in, sheetText)
	if err != nil {
		return File{}, err
	}
	s := scan{seen: map[int]bool{}, visit: visit}
	return s.read(in)
}

// scan collects inputs line by line.
type scan struct {
	visit func(Record) error
	skipping
	seen   map[int]bool
	held   []Record // the first input, while it may still turn out to be a title
	column string   // which column was read
	notes  []string
	linked bool     // a sequence had several chains
	number int      // of the line
	top    []string // the beginnings of the first lines
	// stray is what is wrong with the first lines, unless a header follows and makes
	// them a title.
	stray error
	table *header
	fasta *fasta
}

func (s *scan) read(in io.Reader) (File, error) {
	text, read := bufio.NewReaderSize(in, 64<<10), s.readLines
	if head, _ := text.Peek(4096); jsonStart.Match(head) {
		read = s.readJSON
	}
	if err := read(text); err != nil {
		return File{}, plaintext.Explain(err)
	}
	if err := cmp.Or(s.release(), s.endRecord()); err != nil {
		return File{}, plaintext.Explain(err)
	}
	if !s.hasRecords() && !s.skipped {
		return File{}, errors.New("it has no lengths or sequences: give a FASTA file, or one length on each line")
	}
	file := File{Lengths: slices.Sorted(maps.Keys(s.seen)), Alignment: s.fasta != nil && s.fasta.alignment.isAlignment()}
	if s.skip != nil {
		s.column = cmp.Or(s.sequenceColumn, s.column)
	}
	if s.column != "" {
		s.notes = slices.Insert(s.notes, 0, s.column)
	}
	if s.linked {
		s.notes = append(s.notes, fmt.Sprintf("joined chains as one input, with a linker of %d residues between them", Linker))
	}
	if file.Alignment {
		s.notes = append(s.notes, "each row of this alignment as a protein of its own, without its gaps")
	}
	file.Taken = strings.Join(s.notes, "; ")
	return file, nil
}

func (s *scan) readLines(in io.Reader) error {
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, table.Limit)
	for lines.Scan() {
		for line := range strings.SplitSeq(strings.TrimRight(lines.Text(), "\r"), "\r") {
			s.number++
			if err := s.line(table.PlainLine(line)); err != nil {
				return cmp.Or(table.ReadError(lines.Err()), s.stray, s.at(err))
			}
		}
	}
	err := cmp.Or(table.ReadError(lines.Err()), s.stray)
	if err == nil && s.table != nil && s.table.open != nil {
		return s.at(table.ErrOpenQuote)
	}
	return err
}

func (s *scan) at(err error) error { return fmt.Errorf("line %d: %w", s.number, err) }

func (s *scan) hasRecords() bool { return len(s.seen)+len(s.held) > 0 }

func (s *scan) note(text string) {
	if len(s.notes) == maxNotes {
		text = "and more of these"
	}
	if len(s.notes) <= maxNotes {
		s.notes = append(s.notes, text)
	}
}

// add takes an input, and passes it on unless it may be a title.
func (s *scan) add(r Record) error {
	first := !s.hasRecords() && s.fasta == nil
	if s.held = append(s.held, r); first {
		return nil
	}
	return s.release()
}

func (s *scan) release() error {
	held := s.held
	s.held = s.held[:0]
	for _, r := range held {
		s.seen[r.Length], s.linked = true, s.linked || strings.Contains(r.Sequence, ":")
		if s.visit == nil {
			continue
		}
		if err := s.visit(r); err != nil {
			return err
		}
	}
	return nil
}

func (s *scan) line(line string) error {
	text := strings.TrimSpace(line)
	if s.fasta != nil {
		return s.readFASTALine(text)
	}
	if s.number <= mostTitles {
		s.top = append(s.top, fmt.Sprintf("%.200s", text))
	}
	switch {
	case s.table != nil && s.table.open != nil:
		return s.row(line)
	case strings.Trim(text, ",; \t") == "", strings.HasPrefix(text, "```"):
		return nil
	case s.number == 1 && alignmentHeader.MatchString(text):
		return ErrAlignment
	case text[0] == '>' && (s.table == nil || !s.hasRecords() && !s.table.isRow(line)):
		if err := s.beginFASTA(); err != nil {
			return err
		}
		return s.readFASTALine(text)
	case s.table != nil:
		return s.row(line)
	case text[0] == '#', text[0] == ';':
		return s.comment(line, text)
	}
	r, column, err := listed(text)
	if err != nil {
		return s.title(line, err)
	}
	r.Line, s.column = s.number, cmp.Or(s.column, column)
	return s.add(r)
}

// comment reads a line that begins like a comment, but may be an input named #13, or a
// header: seqkit's, numpy's, or one whose first column is "#" or has no name.
func (s *scan) comment(line, text string) error {
	if r, _, err := listed(text); err == nil && table.IsNumberLabel(r.Name) {
		r.Line = s.number
		return s.add(r)
	}
	if _, _, err := listed(text[1:]); err == nil && text[0] == '#' && (s.hasRecords() || text[1] != ' ') {
		s.note(fmt.Sprintf("line %d as a comment", s.number))
		return nil
	}
	if text[0] == '#' && (strings.Contains(text, "\t") || hashHeader.MatchString(text)) || text[0] == ';' && !strings.HasPrefix(text, "; ") {
		_, err := s.header(line)
		return err
	}
	return nil
}

func (s *scan) row(line string) error {
	r, ok, err := s.table.row(line)
	switch {
	case errors.Is(err, errCommentedOut):
		s.note(fmt.Sprintf("line %d as a comment", s.number))
	case s.canSkip(err):
		if found, err := s.header(line); found || err != nil {
			return err
		}
		r.Line = s.number
		return s.skipRecord(r, describeProblem(err))
	case err != nil:
		return s.title(line, err)
	case ok:
		return s.addRow(s.table, r)
	}
	return nil
}

func (s *scan) addRow(h *header, r Record) error {
	if r.Sequence != "" && s.sequenceColumn == "" {
		s.sequenceColumn = h.describeSequences() + h.describeUnread()
		s.column = h.taken() // the row may have shown that the column of lengths holds sequences
	}
	r.Line = s.number
	return s.add(r)
}

// title takes a line without a length for the header, or for a line above it.
func (s *scan) title(line string, why error) error {
	if found, err := s.header(line); found || err != nil {
		return err
	}
	if s.hasRecords() || s.number > mostTitles {
		return why
	}
	s.stray = cmp.Or(s.stray, s.at(why))
	return nil
}

// header begins a table if the line names its columns and no length came before it.
func (s *scan) header(line string) (found bool, err error) {
	if s.hasRecords() {
		return false, nil
	}
	t, err := tableOf(line)
	if t != nil {
		t.wantsProteins = s.skip != nil
		s.table, s.column = t, t.taken()
	}
	if t != nil || err != nil {
		s.stray = nil
	}
	return t != nil, err
}
