package main

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/plaintext"
)

// mostLine bounds a line of a file of lengths, and all of one in UTF-16.
const mostLine = 64 << 20

// lengthsFile reads the lengths of a job's inputs.
func (a *app) lengthsFile(path string) (quota.Lengths, error) {
	in, name, err := a.input(path, "the lengths")
	if err != nil {
		return nil, err
	}
	defer in.Close()
	lengths, err := scanLengths(in)
	if err != nil {
		return nil, usagef("%s: %w", name, err)
	}
	return lengths, nil
}

// scanLengths reads FASTA, or lines with a length: alone, or behind a name as in the
// index of a FASTA file. It keeps no more than a line and the lengths that differ.
func scanLengths(in io.Reader) (quota.Lengths, error) {
	in, err := unpackedText(in)
	if err != nil {
		return nil, err
	}
	s := lengthScanner{seen: map[int]bool{}}
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, mostLine)
	for n := 1; lines.Scan(); n++ {
		for line := range strings.SplitSeq(lines.Text(), "\r") {
			if err := s.line(strings.TrimSpace(strings.TrimPrefix(line, "\ufeff"))); err != nil {
				return nil, fmt.Errorf("line %d: %w", n, err)
			}
		}
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("read: %w", err)
	}
	if s.endSequence(); len(s.seen) == 0 {
		return nil, errors.New("no length is in it: give a FASTA file, or a length on each line")
	}
	return quota.LengthsOf(slices.Collect(maps.Keys(s.seen)))
}

// unpackedText undoes gzip and UTF-16.
func unpackedText(in io.Reader) (io.Reader, error) {
	r := bufio.NewReader(in)
	head, _ := r.Peek(2) // a shorter file is plain, and an error comes again
	switch {
	case bytes.Equal(head, []byte{0x1f, 0x8b}):
		return gzip.NewReader(r)
	case bytes.Equal(head, []byte{0xff, 0xfe}), bytes.Equal(head, []byte{0xfe, 0xff}):
		data, err := io.ReadAll(io.LimitReader(r, mostLine))
		if err != nil {
			return nil, err
		}
		if len(data) == mostLine {
			return nil, errors.New("it is too large for UTF-16: save it as UTF-8")
		}
		text, err := plaintext.Decode(data)
		return strings.NewReader(text), err
	}
	return r, nil
}

// lengthScanner collects lengths line by line.
type lengthScanner struct {
	seen         map[int]bool
	begun, fasta bool
	residues     int // of the sequence that is being read
}

func (s *lengthScanner) line(line string) error {
	if line == "" || line[0] == '#' || line[0] == ';' {
		return nil
	}
	first := !s.begun
	s.begun = true
	switch {
	case line[0] == '>':
		s.fasta = true
		s.endSequence()
		return nil
	case s.fasta:
		return s.sequence(line)
	}
	fields := strings.FieldsFunc(line, func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) })
	if columns := strings.Split(line, "\t"); len(columns) == 2 || len(columns) == 5 { // a name may have spaces, or be a number
		fields = columns[1:2]
	} else if len(fields) == 2 && strings.ContainsFunc(fields[0], unicode.IsLetter) {
		fields = fields[1:]
	}
	n, err := strconv.Atoi(strings.Join(fields, " "))
	switch {
	case err == nil:
		s.seen[n] = true
	case !first || !strings.Contains(strings.ToLower(line), "len"): // else it names the columns
		return fmt.Errorf("%.40q is neither a length, nor a name and a length, nor FASTA", line)
	}
	return nil
}

// sequence counts residues. Gaps of alignments, stops and positions are none.
func (s *lengthScanner) sequence(line string) error {
	for _, r := range line {
		switch {
		case 'A' <= r && r <= 'Z' || 'a' <= r && r <= 'z':
			s.residues++
		case r == ':':
			return errors.New("a colon joins chains, and how long the model's input is then depends on its linker: give a length on each line, linkers included")
		case !strings.ContainsRune("*-. \t0123456789", r):
			return fmt.Errorf("%q is no residue", r)
		}
	}
	return nil
}

func (s *lengthScanner) endSequence() {
	if s.residues > 0 {
		s.seen[s.residues], s.residues = true, 0
	}
}
