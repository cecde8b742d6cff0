package lengthfile

import (
	"cmp"
	"errors"
	"io"
	"regexp"

	"github.com/oomfleet/oomfleet/internal/tools/table"
)

// jsonStart matches an object or a list of objects, also below comments or a code fence.
var jsonStart = regexp.MustCompile("^(?:\\s*(?:#|//|```).*\n)*\\s*(?:\\[\\s*)?\\{")

// readJSON reads objects that have a field of lengths or of sequences.
func (s *scan) readJSON(in io.Reader) error {
	data, err := table.ReadAll(in)
	if err != nil {
		return err
	}
	grid, err := table.Read(data, schema{})
	if err != nil {
		return err
	}
	if grid.Bad.Any() {
		return &grid.Bad
	}
	h, err := matchHeader(grid.Names)
	if h == nil {
		return cmp.Or(err, errors.New(`each JSON object needs a field "length" or "sequence"`))
	}
	s.column, h.wantsProteins = h.taken(), s.skip != nil
	for i := range grid.Len() {
		s.number = grid.Line(i)
		r, err := h.readRecord(grid.Cells(i, make([]string, 0, len(h.names)))[:len(h.names)])
		r.Line = s.number
		switch {
		case s.canSkip(err):
			err = s.skipRecord(r, describeProblem(err))
		case err != nil:
			err = s.at(err)
		default:
			err = s.addRow(h, r)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// schema is the table.Schema of a table of lengths.
type schema struct{}

func (schema) MatchHeader(g *table.Grid) (known int, ok bool) {
	h, _ := matchHeader(g.Names)
	return 1, h != nil
}

func (schema) Column(name string) table.Column {
	h, _ := matchHeader([]string{name})
	return table.Column{Used: h != nil || chainName.MatchString(name), IsLength: h != nil}
}

func (schema) IsUnit(string) bool { return false }
