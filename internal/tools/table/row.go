package table

import (
	"encoding/csv"
	"errors"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// ErrOpenQuote is returned for a row that never becomes whole.
var ErrOpenQuote = errors.New("a quotation mark is never closed: save the table again as CSV")

// Separators are those that a line may have, the likeliest first. The last is a
// space, which stands for any white space.
func Separators(line string) []rune {
	out := lists.Keep([]rune("\t;,"), func(r rune) bool { return strings.ContainsRune(line, r) })
	if strings.HasPrefix(line, "|") || strings.Contains(line, " | ") { // elsewhere it is part of a name: sp|P69905
		out = append(out, '|')
	}
	return append(out, ' ')
}

// SplitRow splits a row. It is not whole where a quoted cell goes on in the next line.
func SplitRow(row string, separator rune) (cells []string, whole bool) {
	switch {
	case separator == ' ':
		cells = strings.Fields(row)
	case !strings.Contains(row, `"`):
		cells = strings.Split(row, string(separator))
	default:
		var err error
		if cells, err = parseCSV(row, separator); errors.Is(err, csv.ErrQuote) && strings.Count(row, `"`)%2 == 1 {
			return nil, false
		} else if err != nil { // the marks are part of a text
			cells = strings.Split(row, string(separator))
		}
	}
	for i := range cells {
		cells[i] = strings.TrimSpace(cells[i])
	}
	return cells, true
}

func parseCSV(row string, separator rune) ([]string, error) {
	r := csv.NewReader(strings.NewReader(row))
	r.Comma, r.TrimLeadingSpace = separator, separator != '\t'
	return r.Read()
}
