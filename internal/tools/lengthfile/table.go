package lengthfile

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/tools/runtable"
	"github.com/oomfleet/oomfleet/internal/tools/table"
)

// header names a column of lengths or of sequences.
type header struct {
	separator rune
	names     []string
	at        int
	sequences bool
	// nameAt and sequenceAt are further columns, -1 if absent.
	nameAt, sequenceAt int
	// chains are the columns that each hold one chain of a complex, if no column holds all of it.
	chains []int
	// wantsProteins makes an error of a sequence with a stop sign or of words in its place.
	wantsProteins bool
	// firstRow is the first row with a sequence.
	firstRow []string
	// hasLengths is set once a row has given a length as a number.
	hasLengths bool
	// open are the lines of a row whose quoted cell has not ended yet.
	open []string
}

var missingValues = []string{"n/a", "na", "n.a.", "n.d.", "nan", "<na>", "none", "null", "tbd", "unknown", "missing"}

// mostOpen is how many lines one row may take.
const mostOpen = 1000

// The names of columns. One that only speaks of a length (signal_length) may be that
// of a part, and counts where there is no other.
var (
	lengthName   = regexp.MustCompile(`(?i)^\W*(?:(?:seq|sequence|protein|input|aa)?[ _.-]*(?:len|length)s?|(?:n|num)?[ _.]*(?:residues|tokens))(?:[ _(\[]+(?:aa|residues|tokens))?\W*$`)
	sequenceName = regexp.MustCompile(`(?i)^\W*(?:protein|aa|amino[ _]acid)?[ _.-]*(?:seq|sequence|seqres)s?\W*$`)
	idName       = regexp.MustCompile(`(?i)^\W*(?:protein|seq|sequence|gene)?[ _.-]*(?:id|name|entry|accession|header|target|protein|gene)\W*$`)
	// hashHeader begins with "#" and has a separator that no space follows, as prose would have.
	hashHeader = regexp.MustCompile(`^# ?\w*[,;]\S`)
	someLength = regexp.MustCompile(`(?i)length|(?:^|[^a-z])[qs]?len(?:$|[^a-z])`)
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
	h := &header{names: names, nameAt: findNameColumn(names), sequenceAt: slices.IndexFunc(names, sequenceName.MatchString)}
	if h.sequenceAt < 0 {
		h.chains = findChainColumns(names)
	}
	if h.chains != nil && !slices.ContainsFunc(names, lengthName.MatchString) {
		h.at, h.sequences = h.chains[0], true
		return h, nil
	}
	for _, matches := range []func(string) bool{lengthName.MatchString, sequenceName.MatchString, isL, someLength.MatchString, runtable.IsLengthColumn} {
		at := slices.IndexFunc(names, matches)
		if at < 0 {
			continue
		}
		if other := slices.IndexFunc(names[at+1:], matches); other >= 0 {
			return nil, fmt.Errorf(`both %.40q and %.40q can be the lengths: call the right column "length", and rename the other`, names[at], names[at+1+other])
		}
		h.at, h.sequences = at, sequenceName.MatchString(names[at])
		return h, nil
	}
	return nil, nil
}

func (t *header) taken() string {
	switch {
	case t.sequences:
		return "the lengths of " + t.describeSequences()
	case len(t.names) > 1:
		return fmt.Sprintf("column %.40q as the lengths", t.names[t.at])
	}
	return ""
}

// errCommentedOut is returned for a comment that would otherwise be an input.
var errCommentedOut = errors.New("the row is commented out")

// isRow reports whether a line is a whole input of this table.
func (t *header) isRow(line string) bool {
	cells, _ := table.SplitRow(line, t.separator)
	_, err := t.readRecord(cells)
	return err == nil
}

// row reads a line; ok is false for one that holds no input, or not yet.
func (t *header) row(line string) (r Record, ok bool, err error) {
	if first, _, _ := strings.Cut(line, string(t.separator)); t.open == nil && strings.HasPrefix(line, "#") {
		switch isLabel := t.at > 0 && (table.IsNumberLabel(first) || !strings.HasPrefix(line, "# ")); {
		case isLabel:
		case t.isRow(line[1:]):
			return r, false, errCommentedOut
		case strings.HasPrefix(line, "# "):
			return r, false, nil
		}
	}
	if t.open == nil && strings.Trim(line, "|-:=+ ") == "" {
		return r, false, nil
	}
	t.open = append(t.open, line)
	cells, whole := table.SplitRow(strings.Join(t.open, "\n"), t.separator)
	if !whole && len(t.open) > mostOpen {
		return r, false, table.ErrOpenQuote
	} else if !whole {
		return r, false, nil
	}
	t.open = nil
	if slices.Equal(cells, t.names) || strings.EqualFold(cells[0], "total") || !t.sequences && !slices.ContainsFunc(cells, isValue) {
		return r, false, nil
	}
	r, err = t.readRecord(cells)
	if err != nil && strings.HasPrefix(line, "#") && len(cells) == 1 && !strings.ContainsAny(line, "/!") { // a comment, and no #N/A
		return r, false, nil
	}
	return r, err == nil, err
}

// isValue is whether a cell holds more than a row of units does.
func isValue(cell string) bool {
	return !slices.Contains([]string{"", "aa", "residues", "tokens", "da", "kda"}, strings.ToLower(strings.Trim(cell, "[]()-")))
}

// isMissing reports whether a cell is how people, R, Python or SQL write a missing value.
func isMissing(cell string) bool {
	return len(cell) <= len("unknown") && slices.Contains(missingValues, strings.ToLower(cell))
}

// clearSequence is a cell that is too long for a word, and has only what sequences have.
var clearSequence = regexp.MustCompile(`^(?:[A-Z:/*_-]{20,}|[a-z:/*-]{30,})$`)

// noticeSequences corrects a name like "residues", which can stand for a number or for the residues themselves.
func (t *header) noticeSequences(cell string) {
	if !t.hasLengths && !t.hasSequenceColumn() && clearSequence.MatchString(cell) {
		t.sequences = true
		t.sequenceAt = t.at
	}
}

func (t *header) hasSequenceColumn() bool { return t.sequenceAt >= 0 || t.chains != nil }

func (t *header) refuseLength(cell string) error {
	err := fmt.Errorf("%.40q is %.40q, and must be a whole number like 1024", t.names[t.at], cell)
	if t.hasLengths || t.hasSequenceColumn() || strings.ContainsAny(cell, "0123456789") {
		return err
	}
	return fmt.Errorf(`%w; if the column holds sequences, call it "sequence"`, err)
}

func (t *header) readRecord(cells []string) (r Record, err error) {
	for len(cells) > len(t.names) && cells[len(cells)-1] == "" {
		cells = cells[:len(cells)-1]
	}
	if len(cells) != len(t.names) {
		return r, fmt.Errorf("%d cells where the header has %d: give every row all columns, and quote a cell that holds the separator", len(cells), len(t.names))
	}
	if t.nameAt >= 0 {
		r.Name = t.readName(cells)
	}
	t.noticeSequences(cells[t.at])
	text := t.joinSequence(cells)
	if !strings.ContainsAny(text, "0123456789") { // else a name, like P69905
		var s sequence
		if err = s.add(text); err == nil && !isMissing(text) {
			r.Sequence = s.text()
			r.Length = SequenceLength(r.Sequence)
		}
		if problem := s.findProblem(); err == nil && t.wantsProteins && r.Length > 0 && problem != "" {
			return r, notProtein{errors.New(problem), problem}
		}
	}
	if t.firstRow == nil && r.Sequence != "" {
		t.firstRow = cells
	}
	cell := cells[t.at]
	if t.sequences {
		if err == nil && r.Length == 0 {
			err = fmt.Errorf(`%.40q is %.40q, and must be a sequence; name a column of lengths "length"`, t.names[t.at], cell)
			if !isLength(cell) {
				err = notProtein{err, describeCell(text)}
			}
		}
		return r, err
	}
	n, ok := length(cell)
	if !ok && t.wantsProteins && r.Sequence != "" {
		return r, nil
	}
	if !ok && t.wantsProteins && t.hasSequenceColumn() {
		return r, notProtein{errors.New(describeCell(text)), describeCell(text)}
	}
	if !ok {
		return r, t.refuseLength(cell)
	}
	t.hasLengths = true
	if n > r.Length || !strings.Contains(r.Sequence, ":") { // a stated length may lack the linkers
		r.Length = n
	}
	return r, nil
}
