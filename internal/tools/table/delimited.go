package table

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// separators are tried in this order; the one whose header names most columns wins.
const separators = ",;\t"

// sample is how much of a text is looked at to find its separator.
const sample = 64 << 10

// delimitedGrid reads CSV with any separator, a Markdown table, or columns that
// stand below each other.
func delimitedGrid(text string, schema Schema) (*Grid, error) {
	head := text
	if len(head) > sample {
		head = head[:strings.LastIndexByte(head[:sample], '\n')+1]
	}
	read, most, nearest := csvGrid(','), 0, 0
	for _, candidate := range []string{head, uncommented(head)} {
		for _, form := range readings(candidate, schema) {
			g, err := form(candidate)
			if err != nil {
				continue
			}
			switch known, ok := schema.MatchHeader(g); {
			case ok && known > most && (most == 0 || !g.RowNames):
				read, most = form, known
			case most == 0 && known > nearest && (nearest == 0 || !g.RowNames): // its error says best what is missing
				read, nearest = form, known
			}
		}
		if most > 0 {
			if candidate != head {
				text = candidate + text[len(head):]
			}
			break
		}
	}
	return read(text)
}

// readings are the ways in which a text may be a table. White space separates only
// where nothing else could: names and amounts have some of their own.
func readings(text string, schema Schema) []func(string) (*Grid, error) {
	aligned := func(text string) (*Grid, error) { return alignedGrid(text, schema) }
	if !strings.ContainsAny(text, separators+"|│┃") {
		return []func(string) (*Grid, error){aligned}
	}
	return append(lists.Map([]rune(separators), csvGrid), markdownGrid, aligned)
}

// uncommented takes the mark off comments before the first row, where numpy
// writes the names of columns.
func uncommented(text string) string {
	out := []byte(text)
	for i := 0; i < len(out); {
		end := strings.IndexByte(text[i:], '\n')
		if end < 0 || out[i] != '#' {
			break
		}
		out[i] = ' '
		i += end + 1
	}
	return string(out)
}

var (
	spreadsheetError = regexp.MustCompile(`^#(N/?[AVD]|[\p{Lu}/0]+[!?])$`) // #N/A, #DIV/0!, #WERT!
	numberLabel      = regexp.MustCompile(`^# ?[0-9]\S*$`)
)

// IsNumberLabel reports whether a cell is a label like #13.
func IsNumberLabel(cell string) bool { return numberLabel.MatchString(cell) }

// MayBeComment reports whether a row with this first cell may be a comment. The grid
// keeps such rows below the header, because only the caller can tell them from data.
func (g *Grid) MayBeComment(first string) bool {
	return g.comments && strings.HasPrefix(first, "#") && !spreadsheetError.MatchString(first)
}

// blankComments empties the lines that begin with # and cannot be rows: those above
// the table, those without a separator, and those that are not valid CSV.
func blankComments(text string, separator rune) string {
	if !strings.Contains(text, "#") {
		return text
	}
	var out strings.Builder
	out.Grow(len(text))
	var inTable, quoted bool
	for line := range strings.Lines(text) {
		separated := strings.ContainsRune(line, separator)
		if line[0] == '#' && !quoted {
			if _, err := parseCSV(line, separator); !inTable || !separated || err != nil {
				out.WriteByte('\n')
				continue
			}
		}
		inTable, quoted = inTable || separated, quoted != (strings.Count(line, `"`)%2 == 1)
		out.WriteString(line)
	}
	return out.String()
}

// csvGrid reads CSV with comments.
func csvGrid(separator rune) func(string) (*Grid, error) {
	return func(text string) (*Grid, error) {
		r := csv.NewReader(strings.NewReader(blankComments(text, separator)))
		r.Comma, r.FieldsPerRecord, r.TrimLeadingSpace, r.ReuseRecord = separator, -1, separator != '\t', true
		g := &Grid{comments: true}
		for {
			cells, err := r.Read()
			var wrong *csv.ParseError
			switch {
			case errors.Is(err, io.EOF):
				return g, nil
			case errors.As(err, &wrong):
				g.Bad.Add(wrong.StartLine, "not valid CSV: %v", wrong.Err)
				continue
			case err != nil:
				return nil, fmt.Errorf("read the table: %w", err)
			}
			line, _ := r.FieldPos(0)
			g.add(line, cells)
		}
	}
}

// boxLines are what rich, tabulate and DuckDB draw between cells.
var boxLines = strings.NewReplacer("│", "|", "┃", "|")

// markdownGrid reads rows with a | between cells, as Markdown has them, and leaves out the text around it.
func markdownGrid(text string) (*Grid, error) {
	g, line, lastText := &Grid{}, 0, 0
	for row := range strings.Lines(text) {
		line++
		row = Trim(boxLines.Replace(row))
		if !strings.Contains(row, "|") {
			lastText = line
			continue
		}
		row = strings.TrimSuffix(strings.TrimPrefix(row, "|"), "|")
		cells := strings.Split(strings.ReplaceAll(row, `\|`, "\x00"), "|")
		rule := true
		for i := range cells {
			cells[i] = strings.ReplaceAll(strings.Trim(Trim(cells[i]), "*`\""), "\x00", "|")
			rule = rule && strings.Trim(cells[i], ":-+=") == "" && cells[i] != ""
		}
		if !rule {
			g.add(line, cells)
		} else if line == lastText+2 && g.Len() > 0 && g.Line(g.Len()-1) == line-1 {
			g.headers = append(g.headers, g.Len()-1)
		}
	}
	return g, nil
}

// alignedGrid reads columns that white space separates, as a terminal shows them.
// Names may have spaces where two or more stand between all columns.
func alignedGrid(text string, schema Schema) (*Grid, error) {
	g, line := &Grid{Loose: true, RowNames: true, comments: true}, 0
	for row := range strings.Lines(text) {
		if line++; strings.Trim(row, "-=─━ \r\n") == "" {
			if Trim(row) != "" {
				g.ruled = append(g.ruled, g.Len())
			}
			continue
		}
		cells := spacedCells(strings.ReplaceAll(row, "\u00a0", " "), schema)
		for i := range cells {
			cells[i] = strings.Trim(cells[i], `"`)
		}
		if len(cells) > 0 && (!strings.HasPrefix(cells[0], "#") || g.Len() > 0 && cells[0] != "#") {
			g.add(line, cells)
		}
	}
	return g, nil
}

var gap = regexp.MustCompile(`\s{2,}`)

// spacedCells splits a row at white space, and keeps an amount or a name with its unit.
func spacedCells(row string, schema Schema) (cells []string) {
	if !strings.ContainsAny(row, "0123456789_") {
		if names := gap.Split(Trim(row), -1); len(names) > 1 && slices.ContainsFunc(names, func(name string) bool {
			return strings.Contains(name, " ") && schema.Column(name).Used
		}) {
			return names
		}
	}
	for text := range strings.FieldsSeq(row) {
		if len(cells) > 0 && len(text) > 1 && schema.IsUnit(strings.Trim(text, "[]()")) {
			cells[len(cells)-1] += " " + text
		} else {
			cells = append(cells, text)
		}
	}
	return cells
}
