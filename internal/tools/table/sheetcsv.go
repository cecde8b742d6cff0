package table

import (
	"encoding/csv"
	"fmt"
	"strings"
)

// EachSheet gives every filled sheet of an .xlsx file as CSV with tabs, for tables of
// something else than runs. All rows of one have the same number of cells.
func EachSheet(data []byte, do func(name, text string)) error {
	book, err := openBook(data)
	if err != nil {
		return err
	}
	defer book.Close()
	for _, name := range book.GetSheetList() {
		text := ""
		g, err := readSheet(book, name)
		if err == nil {
			text, err = g.csv()
		}
		if err != nil {
			return fmt.Errorf("sheet %.60q: %w", name, err)
		}
		if g.text.Len() > 0 {
			do(name, text)
		}
	}
	return nil
}

func (g *Grid) csv() (string, error) {
	width := 0
	for i := range g.Len() {
		width = max(width, len(g.Cells(i, nil)))
	}
	if width > Limit/max(1, g.Len()) {
		return "", fmt.Errorf("it has %d rows of %d cells: save the table alone as CSV", g.Len(), width)
	}
	var out strings.Builder
	w := csv.NewWriter(&out)
	w.Comma = '\t'
	for i := range g.Len() {
		if err := w.Write(g.Cells(i, make([]string, 0, width))[:width]); err != nil {
			return "", fmt.Errorf("row %d: %w", g.Line(i), err)
		}
	}
	w.Flush()
	return out.String(), w.Error()
}
