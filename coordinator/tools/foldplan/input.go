package foldplan

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/tools/lengthfile"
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

// Input is the proteins of one or more files.
type Input struct {
	proteins []*protein
	skipped  []Skipped
	sources  []string // the names of the files
	notes    []string
	limit    int
	spool    Spool
	spooled  int64
	// bareLine is the first line that gives a length without a sequence, or 0.
	bareLine int
	unknown  unknownResidues
}

type protein struct {
	name         string
	source       int // index in Input.sources
	number, line int
	length       int
	offset       int64 // of the sequence in the spool
	size         int
}

// Skipped is a record that is not a protein.
type Skipped struct {
	Name   string `json:"name"`
	Source string `json:"source,omitempty"`
	Line   int    `json:"line"`
	Why    string `json:"why"`
}

func (s Skipped) String() string {
	return fmt.Sprintf("%.60s (%s): %s", s.Name, strings.TrimSpace(s.Source+" line "+strconv.Itoa(s.Line)), s.Why)
}

// maxNotes bounds the notes about how files were read, for a folder of many files.
const maxNotes = 5

// NewInput returns an empty Input for at most limit records. The spool may be nil if no folder is to be written.
func NewInput(spool Spool, limit int) *Input { return &Input{spool: spool, limit: limit} }

// ReadInput reads one file that has no name, and notes the first records that it skipped.
func ReadInput(r io.Reader, spool Spool, limit int) (*Input, error) {
	in := NewInput(spool, limit)
	if err := in.Read("", r); err != nil {
		return nil, err
	}
	for _, s := range in.skipped[:min(len(in.skipped), maxNotes)] {
		in.notes = append(in.notes, "skipped "+s.String())
	}
	if more := len(in.skipped) - maxNotes; more > 0 {
		in.notes = append(in.notes, fmt.Sprintf("skipped %d more records; the folder's skipped.csv lists them all", more))
	}
	return in, in.CheckProteins()
}

// Read adds the proteins of any file that lengthfile reads.
func (in *Input) Read(source string, r io.Reader) error {
	in.sources = append(in.sources, source)
	out := bufio.NewWriterSize(io.Discard, 64<<10)
	if in.spool != nil {
		out.Reset(in.spool)
	}
	file, err := lengthfile.EachProtein(r, func(r lengthfile.Record, problem string) error { return in.add(r, problem, out) })
	if err != nil {
		return err
	}
	if file.Alignment {
		return lengthfile.ErrAlignment
	}
	if note := "read " + file.Taken; file.Taken != "" && len(in.notes) < maxNotes && !slices.Contains(in.notes, note) {
		in.notes = append(in.notes, note)
	}
	return out.Flush()
}

func (in *Input) add(r lengthfile.Record, problem string, spool *bufio.Writer) error {
	records, source := len(in.proteins)+len(in.skipped), len(in.sources)-1
	if r.Name == "" {
		r.Name = "protein_" + strconv.Itoa(records+1)
	}
	if problem == "" && r.Sequence != "" && strings.Trim(r.Sequence, nonStandard+":") == "" {
		problem = "it has no standard amino acid"
	}
	switch {
	case records == in.limit:
		return fmt.Errorf("there are more than %d proteins: split them into several plans", in.limit)
	case problem != "":
		in.skipped = append(in.skipped, Skipped{r.Name, in.sources[source], r.Line, problem})
		return nil
	case r.Sequence != "":
		r.Length = lengthfile.SequenceLength(r.Sequence) // what is folded counts, not what a column says
	case r.Length < 1:
		return fmt.Errorf("the length on line %d is %d, and must be at least 1", r.Line, r.Length)
	case in.bareLine == 0:
		in.bareLine = r.Line
	}
	in.unknown.see(r.Name, r.Sequence)
	in.proteins = append(in.proteins, &protein{r.Name, source, len(in.proteins), r.Line, r.Length, in.spooled, len(r.Sequence)})
	in.spooled += int64(len(r.Sequence))
	_, err := spool.WriteString(r.Sequence)
	return err
}

// CheckProteins returns an error if every record was skipped.
func (in *Input) CheckProteins() error {
	if len(in.proteins) == 0 && len(in.skipped) > 0 {
		return fmt.Errorf("no record is a protein; the first is %s", in.skipped[0])
	}
	return nil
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
