package trace

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

// maxPage is the largest page that is read, in bytes after decompression. A
// column of MaxEvents in a single page would still fit.
const maxPage = 8 * MaxEvents

// maxPageHeader is the longest page header that is read, in bytes. Real ones
// take about a hundred, and hold up to four values of the column, which may be stacks.
const maxPageHeader = 20 << 10

// The columns of a file may take eventBytes an event when they are unpacked, and
// looseBytes beside that. An action spelled out takes 18 bytes, each of four numbers
// 8, and each of the five 4 more where it stands in a dictionary.
const (
	eventBytes = 96
	looseBytes = 4 << 20
)

// maxPages is the most pages of the columns: those of MaxEvents events in pages
// of 256, which is smaller than any writer makes them, of which some hold nothing.
const maxPages = 5 * MaxEvents / 256

// weight is what has been weighed of a file.
type weight struct {
	columns  []int
	spare    int64 // bytes that they may take beyond the usual
	unpacked int64 // bytes of pages
	pages    int
	events   int64 // of the file
}

// add counts a page; it fails where those so far claim too much for a file of so
// many events.
func (w *weight) add(unpacked int64) error {
	w.pages++
	w.unpacked += unpacked
	switch most := eventBytes*w.events + looseBytes + w.spare; {
	case w.unpacked > most:
		return fmt.Errorf("its Parquet pages decompress to %d bytes, but the limit for %d events is %d", w.unpacked, w.events, most)
	case w.pages > maxPages:
		return fmt.Errorf("more than %d pages", maxPages)
	}
	return nil
}

// weigh checks, before any column is read, that the pages of the columns lie
// inside the file and claim no more than the file may hold. The library
// allocates what a page header claims (up to 2 GiB a page) before it looks at
// the bytes; running out of memory cannot be recovered from.
func weigh(file *parquet.File, sum weight, r io.ReaderAt, size int64) error {
	var rows int64
	sum.events = file.NumRows()
	for i := range file.Metadata().RowGroups {
		group := &file.Metadata().RowGroups[i]
		if group.NumRows < 0 || group.NumRows > MaxEvents-rows {
			return fmt.Errorf("row group %d declares an invalid number of events (%d)", i, group.NumRows)
		}
		rows += group.NumRows
		for _, column := range sum.columns {
			if column >= len(group.Columns) {
				return fmt.Errorf("row group %d has %d columns", i, len(group.Columns))
			}
			if err := sum.addChunk(&group.Columns[column].MetaData, group.NumRows, r, size); err != nil {
				return fmt.Errorf("row group %d, column %d: %w", i, column, err)
			}
		}
	}
	if rows != file.NumRows() {
		return fmt.Errorf("the file claims %d events, but its row groups hold %d", file.NumRows(), rows)
	}
	return nil
}

// startOf returns where a chunk's first page lies.
func startOf(chunk *format.ColumnMetaData) int64 {
	return cmp.Or(chunk.DictionaryPageOffset, chunk.DataPageOffset)
}

// readHeader decodes the page header that data begins with, and returns its length.
func readHeader(data []byte) (header format.PageHeader, length int, err error) {
	reader := new(thrift.CompactProtocol).NewReaderFromBytes(data)
	if err := thrift.NewDecoder(reader).Decode(&header); err != nil {
		return header, 0, fmt.Errorf("page header: %w", err)
	}
	return header, reader.BytesRead(), nil
}

// addChunk counts the pages of a chunk whose row group has so many rows.
func (w *weight) addChunk(chunk *format.ColumnMetaData, rows int64, r io.ReaderAt, size int64) error {
	base := startOf(chunk)
	total := chunk.TotalCompressedSize
	if base < 0 || total < 0 || base > size || total > size-base {
		return errors.New("its pages lie outside the file")
	}
	window := make([]byte, maxPageHeader)
	var values int64
	for at := base; at < base+total; {
		n, err := r.ReadAt(window[:min(len(window), int(base+total-at))], at)
		if err != nil && !errors.Is(err, io.EOF) {
			return fmt.Errorf("page header: %w", err)
		}
		header, length, err := readHeader(window[:n])
		if err != nil {
			return err
		}
		at += int64(length)
		stored, unpacked := int64(header.CompressedPageSize), int64(header.UncompressedPageSize)
		if stored < 0 || stored > base+total-at || unpacked < 0 || unpacked > maxPage {
			return fmt.Errorf("a Parquet page declares an invalid size: %d bytes, %d decompressed", stored, unpacked)
		}
		at += stored
		if err := w.add(unpacked); err != nil {
			return err
		}
		switch {
		case header.DataPageHeader.Valid:
			values += int64(header.DataPageHeader.V.NumValues)
		case header.DataPageHeaderV2.Valid:
			values += int64(header.DataPageHeaderV2.V.NumValues)
		case header.DictionaryPageHeader.Valid && int64(header.DictionaryPageHeader.V.NumValues) > maxPage/4:
			return errors.New("its dictionary is too large")
		}
		if values < 0 || values > rows {
			break
		}
	}
	if values != rows {
		return fmt.Errorf("its Parquet pages declare %d values, but the row group declares %d", values, rows)
	}
	return nil
}
