// Package lengthfile reads the lengths of a job's inputs from the file that people
// have: FASTA, its index, a list, or a table with a column of lengths or sequences.
//
// A length that is missed or read too short makes a quota too low, so it refuses
// what it cannot read for sure. Of a text it keeps no more than a row and the lengths
// that differ. It does not know which lengths a workload takes. Start reading at Read.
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

	"github.com/oomfleet/oomfleet/internal/table"
)

// File is what a file of lengths says.
type File struct {
	// Lengths are those that differ, shortest first.
	Lengths []int
	// Taken says which column was read; it is empty where there was no choice.
	Taken string
}

// mostTitles is how many lines may stand above the names of the columns.
const mostTitles = 100

// Read reads a file of any form, packed by gzip or not.
func Read(in io.Reader) (File, error) {
	in, err := table.Open(in, sheetText)
	if err != nil {
		return File{}, err
	}
	s := scan{seen: map[int]bool{}}
	return s.read(in)
}

func (s *scan) read(in io.Reader) (File, error) {
	text := bufio.NewReader(in)
	if head, _ := text.Peek(4096); jsonStart.Match(head) {
		if err := s.readJSON(text); err != nil {
			return File{}, err
		}
	}
	lines := bufio.NewScanner(text)
	lines.Buffer(nil, table.Limit)
	for lines.Scan() {
		for line := range strings.SplitSeq(strings.TrimRight(lines.Text(), "\r"), "\r") {
			s.number++
			if err := s.line(strings.Map(table.PlainRune, line)); err != nil {
				return File{}, cmp.Or(table.ReadError(lines.Err()), s.stray, s.at(err))
			}
		}
	}
	s.endSequence()
	switch err := cmp.Or(table.ReadError(lines.Err()), s.stray); {
	case err != nil:
		return File{}, err
	case s.table != nil && s.table.open != nil:
		return File{}, s.at(table.ErrOpenQuote)
	case len(s.seen) == 0:
		return File{}, errors.New("no length is in it: give a FASTA file, or a length on each line")
	}
	return File{Lengths: slices.Sorted(maps.Keys(s.seen)), Taken: s.taken}, nil
}

// scan collects lengths line by line.
type scan struct {
	seen   map[int]bool
	taken  string
	number int // of the line
	// stray is what is wrong with the first lines, unless a header follows and makes
	// them a title.
	stray    error
	table    *header
	fasta    bool
	residues int // of the sequence that is being read
}

func (s *scan) at(err error) error { return fmt.Errorf("line %d: %w", s.number, err) }

func (s *scan) line(line string) error {
	text := strings.TrimSpace(line)
	switch {
	case s.table != nil && s.table.open != nil:
		return s.row(line)
	case strings.Trim(text, ",; \t") == "", strings.HasPrefix(text, "```"):
		return nil
	case s.table != nil:
		return s.row(line)
	case text[0] == '#' && strings.Contains(text, "\t"), text[0] == ';' && !strings.HasPrefix(text, "; "):
		_, err := s.header(line) // that of seqkit, or one whose first column has no name
		return err
	case text[0] == '#', text[0] == ';':
		return nil
	case text[0] == '>':
		s.fasta = true
		s.endSequence()
		return checkRecord(text)
	case s.fasta:
		n, err := residues(text)
		s.residues += n
		return err
	}
	n, taken, err := listed(text)
	if err != nil {
		return s.title(line, err)
	}
	s.seen[n], s.taken = true, cmp.Or(s.taken, taken)
	return nil
}

func (s *scan) row(line string) error {
	n, ok, err := s.table.row(line)
	if err != nil {
		return s.title(line, err)
	}
	if ok {
		s.seen[n] = true
	}
	return nil
}

// title takes a line without a length for the header, or for a line above it.
func (s *scan) title(line string, why error) error {
	if found, err := s.header(line); found || err != nil {
		return err
	}
	if len(s.seen) > 0 || s.number > mostTitles {
		return why
	}
	s.stray = cmp.Or(s.stray, s.at(why))
	return nil
}

// header begins a table if the line names its columns and no length came before it.
func (s *scan) header(line string) (found bool, err error) {
	if len(s.seen) > 0 || s.fasta {
		return false, nil
	}
	t, err := tableOf(line)
	if t != nil {
		s.table, s.taken = t, t.taken()
	}
	if t != nil || err != nil {
		s.stray = nil
	}
	return t != nil, err
}

func (s *scan) endSequence() {
	if s.residues > 0 {
		s.seen[s.residues], s.residues = true, 0
	}
}
