package runtable

import (
	"encoding/csv"
	"fmt"
	"strings"
)

// SheetCSV is the one filled sheet of an .xlsx file as CSV with tabs, for tables of
// something else than runs. All rows have the same number of cells.
func SheetCSV(data []byte) (string, error) {
	book, err := openBook(data)
	if err != nil {
		return "", err
	}
	defer book.Close()
	filled, taken := &grid{}, ""
	for _, name := range book.GetSheetList() {
		switch g, err := readSheet(book, name); {
		case err != nil:
			return "", fmt.Errorf("sheet %s: %w", quote(name), err)
		case g.text.Len() == 0:
		case taken != "":
			return "", fmt.Errorf("it has the sheets %s and %s: save the right one as CSV", quote(taken), quote(name))
		default:
			filled, taken = g, name
		}
	}
	return filled.csv()
}

func (g *grid) csv() (string, error) {
	width := 0
	for i := range g.len() {
		width = max(width, len(g.cells(i, nil)))
	}
	if width > Limit/max(1, g.len()) {
		return "", fmt.Errorf("its sheet has %d rows of %d cells: save the table alone as CSV", g.len(), width)
	}
	var out strings.Builder
	w := csv.NewWriter(&out)
	w.Comma = '\t'
	for i := range g.len() {
		if err := w.Write(g.cells(i, make([]string, 0, width))[:width]); err != nil {
			return "", fmt.Errorf("row %d: %w", g.line(i), err)
		}
	}
	w.Flush()
	return out.String(), w.Error()
}
