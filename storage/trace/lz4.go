package trace

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
	"github.com/pierrec/lz4/v4"
)

// withoutLZ4 is the file with the pages of the columns unpacked, where any is in
// LZ4: the library gives back zeros for some of those (parquet-go issue 608), and
// never ends on a broken one, for which it doubles its buffer until memory ends.
// The columns were weighed before.
func withoutLZ4(file *parquet.File, columns []int, r io.ReaderAt) (*parquet.File, error) {
	packed := func(c format.ColumnChunk) bool { return c.MetaData.Codec == format.Lz4Raw }
	if !slices.ContainsFunc(file.Metadata().RowGroups, func(g format.RowGroup) bool { return slices.ContainsFunc(g.Columns, packed) }) {
		return file, nil
	}
	out := bytes.NewBufferString("PAR1")
	footer := *file.Metadata()
	footer.RowGroups = slices.Clone(footer.RowGroups)
	for i := range footer.RowGroups {
		group := &footer.RowGroups[i]
		group.Columns = slices.Clone(group.Columns)
		for _, k := range columns {
			if err := unpackChunk(out, &group.Columns[k].MetaData, r); err != nil {
				return nil, fmt.Errorf("row group %d, column %d: %w", i, k, err)
			}
		}
	}
	text, err := thrift.Marshal(new(thrift.CompactProtocol), &footer)
	if err != nil {
		return nil, err
	}
	out.Write(text)
	out.Write(binary.LittleEndian.AppendUint32(nil, uint32(len(text))))
	out.WriteString("PAR1")
	return parquet.OpenFile(bytes.NewReader(out.Bytes()), int64(out.Len()), parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true))
}

// unpackChunk copies the pages of a column chunk, unpacked where they are in LZ4,
// and makes its metadata that of the copy.
func unpackChunk(out *bytes.Buffer, chunk *format.ColumnMetaData, r io.ReaderAt) error {
	rest := make([]byte, chunk.TotalCompressedSize)
	if _, err := r.ReadAt(rest, startOf(chunk)); err != nil {
		return fmt.Errorf("read its pages: %w", err)
	}
	start := int64(out.Len())
	for len(rest) > 0 {
		header, length, err := readHeader(rest)
		if err != nil {
			return err
		}
		page := rest[length:][:header.CompressedPageSize]
		rest = rest[length+len(page):]
		if chunk.Codec == format.Lz4Raw {
			if page, err = unpackPage(&header, page); err != nil {
				return err
			}
			header.CRC = 0 // that of the packed page
		}
		at := int64(out.Len())
		text, err := thrift.Marshal(new(thrift.CompactProtocol), &header)
		if err != nil {
			return err
		}
		out.Write(text)
		out.Write(page)
		switch header.Type {
		case format.DictionaryPage:
			chunk.DictionaryPageOffset = at
		case format.DataPage, format.DataPageV2:
			if chunk.DataPageOffset < start || chunk.DataPageOffset > at {
				chunk.DataPageOffset = at
			}
		}
	}
	if chunk.Codec == format.Lz4Raw {
		chunk.Codec = format.Uncompressed
	}
	chunk.TotalCompressedSize = int64(out.Len()) - start
	return nil
}

// unpackPage unpacks a page. In the second version of data pages the levels at the
// front are never packed, and the rest need not be.
func unpackPage(header *format.PageHeader, page []byte) ([]byte, error) {
	levels := 0
	if header.DataPageHeaderV2.Valid {
		v2 := &header.DataPageHeaderV2.V
		levels = int(v2.DefinitionLevelsByteLength) + int(v2.RepetitionLevelsByteLength)
		packed := !v2.IsCompressed.Valid || v2.IsCompressed.V
		v2.IsCompressed.V, v2.IsCompressed.Valid = false, true
		if levels < 0 || levels > len(page) {
			return nil, fmt.Errorf("a Parquet page is damaged: its levels take %d of its %d bytes", levels, len(page))
		}
		if !packed || levels == len(page) {
			return page, nil
		}
	}
	whole := int(header.UncompressedPageSize)
	if whole == levels { // nothing but missing values
		header.CompressedPageSize = header.UncompressedPageSize
		return page[:levels], nil
	}
	if whole < levels {
		return nil, fmt.Errorf("a Parquet page of %d bytes is damaged: it declares %d bytes of levels", whole, levels)
	}
	out := make([]byte, whole)
	copy(out, page[:levels])
	if n, err := lz4.UncompressBlock(page[levels:], out[levels:]); err != nil || n != whole-levels {
		return nil, fmt.Errorf("a Parquet page of %d bytes is damaged: it does not decompress to %d", len(page), whole)
	}
	header.CompressedPageSize = header.UncompressedPageSize
	return out, nil
}
