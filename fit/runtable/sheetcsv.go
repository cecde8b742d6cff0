package runtable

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
			return fmt.Errorf("sheet %s: %w", quote(name), err)
		}
		if g.text.Len() > 0 {
			do(name, text)
		}
	}
	return nil
}

func (g *grid) csv() (string, error) {
	width := 0
	for i := range g.len() {
		width = max(width, len(g.cells(i, nil)))
	}
	if width > Limit/max(1, g.len()) {
		return "", fmt.Errorf("it has %d rows of %d cells: save the table alone as CSV", g.len(), width)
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
