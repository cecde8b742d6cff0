package table

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/oomfleet/oomfleet/internal/base/plaintext"
)

// forms are files that are known by their first bytes and not read.
var forms = [...]struct{ magic, says string }{
	{"\xd0\xcf\x11\xe0", "this is an old Excel file (.xls): save it as .xlsx or CSV"},
	{"PAR1", "this is a Parquet file: write it as CSV or JSON lines"},
	{"\x28\xb5\x2f\xfd", "this is compressed with zstd: decompress it first"},
	{"BZh", "this is compressed with bzip2: decompress it first"},
	{"\xfd7zXZ\x00", "this is compressed with xz: decompress it first"},
	{"7z\xbc\xaf", "this is an archive (7z): unpack it first"},
	{"%PDF", "this is a PDF: give the table as CSV"},
	{"<", "this is HTML or XML: give the table as CSV, or as Markdown"},
}

// checkFormat returns an error if a file begins like one of the forms.
func checkFormat(head []byte) error {
	for _, f := range forms {
		if bytes.HasPrefix(bytes.TrimLeft(head, " \t\r\n\ufeff"), []byte(f.magic)) {
			return errors.New(f.says)
		}
	}
	return nil
}

const gzipMagic, zipMagic = "\x1f\x8b", "PK\x03\x04"

// Read reads a file of any form into cells.
func Read(data []byte, schema Schema) (*Grid, error) {
	data, err := Decompress(data)
	if err != nil {
		return nil, err
	}
	if bytes.HasPrefix(data, []byte(zipMagic)) {
		return sheetGrid(data, schema)
	}
	if err := checkFormat(data); err != nil {
		return nil, err
	}
	text, err := plaintext.Decode(data)
	if err != nil {
		return nil, err
	}
	if strings.Contains(text, "\xef\xbc") {
		text = strings.Map(plainRune, text)
	}
	text = unfenced(text)
	switch first := strings.TrimLeft(text, " \t\r\n"); {
	case first == "":
		return nil, errors.New("it is empty; give runs as a table or as JSON lines")
	case first[0] == '{', first[0] == '[':
		return jsonGrid(text, schema)
	}
	return delimitedGrid(text, schema)
}

// Text returns a file that is used whole, such as a JSON document, unpacked and as UTF-8. With plaintext.ErrLetters,
// it still returns the text.
func Text(data []byte) (string, error) {
	data, err := Decompress(data)
	if err != nil {
		return "", err
	}
	text, err := plaintext.Decode(data)
	if err != nil || utf8.Valid(data) {
		return text, err
	}
	return text, plaintext.CheckLetters(text)
}

// Decompress undoes gzip, up to Limit. Other data is returned as it is.
func Decompress(data []byte) ([]byte, error) {
	if !bytes.HasPrefix(data, []byte(gzipMagic)) {
		return data, nil
	}
	in, err := gzip.NewReader(bytes.NewReader(data))
	var out []byte
	if err == nil {
		out, err = io.ReadAll(io.LimitReader(in, Limit+1))
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("the gzip file is damaged or cut off (%v)", err)
	case len(out) > Limit:
		return nil, fmt.Errorf("it unpacks to more than %d MiB; split it into smaller files", Limit>>20)
	case bytes.HasPrefix(out, []byte(gzipMagic)):
		return nil, errors.New("it is compressed twice: decompress it first")
	}
	return out, nil
}

// unfenced empties the lines of a Markdown fence around a table, and the comments
// above JSON, which has none.
func unfenced(text string) string {
	var out []string
	rest, fenced := text, false
	for {
		line, after, more := strings.Cut(rest, "\n")
		trimmed := Trim(line)
		if trimmed != "" && !strings.HasPrefix(trimmed, "```") && !strings.HasPrefix(trimmed, "#") && !strings.HasPrefix(trimmed, "//") {
			break
		}
		fenced = fenced || strings.HasPrefix(trimmed, "```")
		if out = append(out, ""); !more {
			return text
		}
		rest = after
	}
	if !fenced && !strings.HasPrefix(Trim(rest), "{") && !strings.HasPrefix(Trim(rest), "[") {
		return text
	}
	if fenced {
		rest, _, _ = strings.Cut(rest, "\n```")
	}
	return strings.Repeat("\n", len(out)) + rest
}
