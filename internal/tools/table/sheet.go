package table

import (
	"archive/zip"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/xuri/excelize/v2"
)

// sheetGrid reads the first sheet of an .xlsx file that holds a table of runs.
func sheetGrid(data []byte, schema Schema) (*Grid, error) {
	book, err := openBook(data)
	if err != nil {
		return nil, err
	}
	defer book.Close()
	var first *Grid
	sheets := book.GetSheetList()
	for i, name := range sheets {
		g, err := readSheet(book, name)
		if err != nil {
			return nil, fmt.Errorf("sheet %.60q: %w", name, err)
		}
		if _, ok := schema.MatchHeader(g); ok {
			g.Notes = otherSheets(book, name, sheets[i+1:], schema)
			return g, nil
		}
		if first == nil || first.Len() == 0 {
			first = g
		}
	}
	if first == nil {
		return nil, errors.New("this .xlsx file has no sheets")
	}
	return first, nil
}

// openBook opens an .xlsx file. The caller closes it.
func openBook(data []byte) (*excelize.File, error) {
	if err := checkArchive(data); err != nil {
		return nil, err
	}
	// Both limits are the same, so that nothing is spooled to a file.
	book, err := excelize.OpenReader(bytes.NewReader(data), excelize.Options{UnzipSizeLimit: Limit, UnzipXMLSizeLimit: Limit})
	if err != nil {
		return nil, fmt.Errorf("this .xlsx file cannot be read (%w): save it again, or as CSV", err)
	}
	return book, nil
}

// otherSheets names the further sheets that hold runs.
func otherSheets(book *excelize.File, taken string, others []string, schema Schema) (said []string) {
	for _, name := range others {
		if g, err := readSheet(book, name); err == nil {
			if _, ok := schema.MatchHeader(g); ok {
				said = append(said, fmt.Sprintf("not used: sheet %.60q, as only %.60q is read; save it as a file of its own", name, taken))
			}
		}
	}
	return said
}

// checkArchive refuses what unpacks to more than the limit before any of it is
// unpacked, and archives of something else.
func checkArchive(data []byte) error {
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return fmt.Errorf("this .xlsx file or zip archive is damaged or cut off (%w)", err)
	}
	size, book := uint64(0), false
	for _, f := range archive.File {
		size += min(f.UncompressedSize64, Limit+1)
		book = book || strings.EqualFold(f.Name, "xl/workbook.xml")
	}
	switch {
	case !book:
		return errors.New("this is a zip archive, not an .xlsx file: unpack it, or save an OpenDocument table as .xlsx or CSV")
	case size > Limit:
		return fmt.Errorf("this .xlsx file unpacks to more than %d MiB: save the table as CSV", Limit>>20)
	}
	return nil
}

// readSheet reads a sheet's cells with all their digits. Where a spreadsheet shows
// a date, the date is taken: it made one of a number that it did not know.
func readSheet(book *excelize.File, name string) (*Grid, error) {
	raw, err := book.Rows(name)
	if err != nil {
		return nil, fmt.Errorf("read it: %w", err)
	}
	defer raw.Close()
	seen, err := book.Rows(name)
	if err != nil {
		return nil, fmt.Errorf("read it: %w", err)
	}
	defer seen.Close()
	g := &Grid{Loose: true}
	for line := 1; raw.Next() && seen.Next(); line++ {
		cells, errRaw := raw.Columns(excelize.Options{RawCellValue: true})
		shown, errShown := seen.Columns()
		if err := cmp.Or(errRaw, errShown); err != nil {
			return nil, fmt.Errorf("row %d: %w", line, err)
		}
		for i := range min(len(cells), len(shown)) {
			if looksLikeDate(shown[i]) {
				cells[i] = shown[i]
			}
			cells[i] = strings.Map(plainRune, cells[i])
		}
		g.add(line, cells)
	}
	if err := errors.Join(raw.Error(), seen.Error()); err != nil {
		return nil, fmt.Errorf("read it: %w", err)
	}
	return g, nil
}

// looksLikeDate is whether digits stand between - or / or around a month's name.
func looksLikeDate(text string) bool {
	return strings.Count(text, "-")+strings.Count(text, "/") > 0 && strings.IndexAny(text, "-/") > 0 && strings.ContainsAny(text, "0123456789")
}
