package foldplan

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/fit/lengthfile"
)

// Spool keeps the sequences between reading and writing, so that they need no memory.
// An empty temporary file is one.
type Spool interface {
	io.Writer
	io.ReaderAt
}

// MemorySpool is a Spool for small files.
type MemorySpool struct{ bytes.Buffer }

// ReadAt implements io.ReaderAt.
func (m *MemorySpool) ReadAt(p []byte, offset int64) (int, error) {
	return bytes.NewReader(m.Bytes()).ReadAt(p, offset)
}

// Input is the proteins of a file.
type Input struct {
	proteins []*protein
	spool    Spool
	notes    []string
	// bareLine is the first line that gives a length without a sequence, or 0.
	bareLine int
}

type protein struct {
	name         string
	number, line int
	length       int
	offset       int64 // of the sequence in the spool
	size         int
}

// ReadInput reads at most limit proteins from any file that lengthfile reads.
// The spool may be nil if no folder is to be written.
func ReadInput(r io.Reader, spool Spool, limit int) (*Input, error) {
	in, out := &Input{spool: spool}, bufio.NewWriterSize(io.Discard, 64<<10)
	if spool != nil {
		out.Reset(spool)
	}
	offset, nucleotides := int64(0), 0
	file, err := lengthfile.Each(r, func(r lengthfile.Record) error {
		switch {
		case len(in.proteins) == limit:
			return fmt.Errorf("there are more than %d proteins: split the file", limit)
		case r.Sequence != "":
			r.Length = lengthfile.SequenceLength(r.Sequence) // what is folded counts, not what a column says
		case r.Length < 1:
			return fmt.Errorf("the length on line %d is %d, and must be at least 1", r.Line, r.Length)
		case in.bareLine == 0:
			in.bareLine = r.Line
		}
		if r.Name == "" {
			r.Name = "protein_" + strconv.Itoa(len(in.proteins)+1)
		}
		if looksLikeNucleotides(r.Sequence) {
			nucleotides++
		}
		in.proteins = append(in.proteins, &protein{r.Name, len(in.proteins), r.Line, r.Length, offset, len(r.Sequence)})
		offset += int64(len(r.Sequence))
		_, err := out.WriteString(r.Sequence)
		return err
	})
	if err != nil {
		return nil, err
	}
	if file.Alignment {
		return nil, lengthfile.ErrAlignment
	}
	if file.Taken != "" {
		in.notes = append(in.notes, "read "+file.Taken)
	}
	if nucleotides > 0 {
		in.notes = append(in.notes, fmt.Sprintf("%d of the sequences may be DNA or RNA; ESMFold reads every letter as an amino acid, so translate them first", nucleotides))
	}
	return in, out.Flush()
}

func looksLikeNucleotides(s string) bool {
	return len(s) >= 30 && strings.Trim(s, "ACGTUN") == "" && strings.Contains(s, "C") && strings.Contains(s, "G")
}

// CheckSequences returns an error if no folder can be written from this input.
func (in *Input) CheckSequences() error {
	switch {
	case in.bareLine > 0:
		return fmt.Errorf(`line %d gives only a length, and the scripts need sequences: give a FASTA file, or a table with a column "sequence"`, in.bareLine)
	case in.spool == nil:
		return errors.New("the sequences were not kept")
	}
	return nil
}
