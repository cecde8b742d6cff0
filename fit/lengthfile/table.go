package lengthfile

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/fit/runtable"
	"github.com/oomfleet/oomfleet/internal/table"
)

// header names a column of lengths or of sequences.
type header struct {
	separator rune
	names     []string
	at        int
	sequences bool
	// open are the lines of a row whose quoted cell has not ended yet.
	open []string
}

// mostOpen is how many lines one row may take.
const mostOpen = 1000

// The names of columns. One that only speaks of a length (signal_length) may be that
// of a part, and counts where there is no other.
var (
	lengthName   = regexp.MustCompile(`(?i)^\W*(?:(?:seq|sequence|protein|input|aa)?[ _.-]*(?:len|length)s?|(?:n|num)?[ _.]*(?:residues|tokens))(?:[ _(\[]+(?:aa|residues|tokens))?\W*$`)
	sequenceName = regexp.MustCompile(`(?i)^\W*(?:protein|aa|amino[ _]acid)?[ _.-]*(?:seq|sequence|seqres)s?\W*$`)
	someLength   = regexp.MustCompile(`(?i)length|(?:^|[^a-z])[qs]?len(?:$|[^a-z])`)
)

// tableOf is the table that a line is the header of, nil where it is none.
func tableOf(line string) (*header, error) {
	separator := table.Separators(line)[0]
	if separator == ' ' && strings.Contains(line, "|") {
		separator = '|'
	}
	if separator == ' ' && (lengthName.MatchString(line) || sequenceName.MatchString(line)) {
		separator = '\t' // one column, whose cells may have spaces and commas
	}
	names, _ := table.SplitRow(line, separator)
	if slices.ContainsFunc(names, isLength) {
		return nil, nil
	}
	h, err := matchHeader(names)
	if h != nil {
		h.separator = separator
	}
	return h, err
}

// matchHeader picks the column of lengths or sequences. It returns nil if there is none.
func matchHeader(names []string) (*header, error) {
	isL := func(name string) bool { return strings.EqualFold(name, "L") }
	for _, matches := range []func(string) bool{lengthName.MatchString, sequenceName.MatchString, isL, someLength.MatchString, runtable.IsLengthColumn} {
		at := slices.IndexFunc(names, matches)
		if at < 0 {
			continue
		}
		if other := slices.IndexFunc(names[at+1:], matches); other >= 0 {
			return nil, fmt.Errorf(`both %.40q and %.40q can be the lengths: call the right column "length", and rename the other`, names[at], names[at+1+other])
		}
		return &header{names: names, at: at, sequences: sequenceName.MatchString(names[at])}, nil
	}
	return nil, nil
}

func (t *header) taken() string {
	switch {
	case t.sequences:
		return fmt.Sprintf("the lengths of the sequences in column %.40q", t.names[t.at])
	case len(t.names) > 1:
		return fmt.Sprintf("column %.40q as the lengths", t.names[t.at])
	}
	return ""
}

// row reads a line; ok is false for one that holds no input, or not yet.
func (t *header) row(line string) (n int, ok bool, err error) {
	if t.open == nil && (strings.HasPrefix(line, "# ") || strings.Trim(line, "|-:=+ ") == "") {
		return 0, false, nil
	}
	t.open = append(t.open, line)
	cells, whole := table.SplitRow(strings.Join(t.open, "\n"), t.separator)
	if !whole && len(t.open) > mostOpen {
		return 0, false, table.ErrOpenQuote
	} else if !whole {
		return 0, false, nil
	}
	t.open = nil
	if slices.Equal(cells, t.names) || strings.EqualFold(cells[0], "total") || !t.sequences && !slices.ContainsFunc(cells, isValue) {
		return 0, false, nil
	}
	n, err = t.lengthIn(cells)
	if err != nil && strings.HasPrefix(line, "#") && len(cells) == 1 && !strings.ContainsAny(line, "/!") { // a comment, and no #N/A
		return 0, false, nil
	}
	return n, err == nil, err
}

// isValue is whether a cell holds more than a row of units does.
func isValue(cell string) bool {
	return !slices.Contains([]string{"", "aa", "residues", "tokens", "da", "kda"}, strings.ToLower(strings.Trim(cell, "[]()-")))
}

func (t *header) lengthIn(cells []string) (int, error) {
	for len(cells) > len(t.names) && cells[len(cells)-1] == "" {
		cells = cells[:len(cells)-1]
	}
	if len(cells) != len(t.names) {
		return 0, fmt.Errorf("%d cells where the header has %d: give every row all columns, and quote a cell that holds the separator", len(cells), len(t.names))
	}
	cell := cells[t.at]
	if !t.sequences {
		if n, ok := length(cell); ok {
			return n, nil
		}
		return 0, fmt.Errorf("%.40q is %.40q, and must be a whole number like 1024", t.names[t.at], cell)
	}
	n, err := residues(cell)
	if err == nil && (n == 0 || strings.ContainsAny(cell, "0123456789")) { // a name, like P69905
		err = fmt.Errorf(`%.40q is %.40q, and must be a sequence; a column of lengths is called "length"`, t.names[t.at], cell)
	}
	return n, err
}
