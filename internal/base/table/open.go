package table

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/oomfleet/oomfleet/internal/base/plaintext"
)

// Open returns the text of a file. It undoes gzip and UTF-16, and hands an .xlsx file to sheetText.
func Open(in io.Reader, sheetText func([]byte) (string, error)) (io.Reader, error) {
	r := bufio.NewReader(in)
	if head, _ := r.Peek(2); string(head) == gzipMagic { // a shorter file is plain, and an error comes again
		unpacked, err := gzip.NewReader(r)
		if err != nil {
			return nil, ReadError(err)
		}
		r = bufio.NewReader(unpacked)
	}
	head, _ := r.Peek(256)
	if err := checkFormat(head); err != nil {
		return nil, err
	}
	switch {
	case bytes.HasPrefix(head, []byte(zipMagic)):
		return converted(r, sheetText)
	case !bytes.Contains(head, []byte{0}):
		return r, nil
	}
	if text, err := plaintext.Decode(head); err != nil {
		return nil, err
	} else if strings.Contains(text, "\x00") {
		return nil, errors.New("it is not a text file: decompress it, or save it as FASTA, CSV or .xlsx")
	}
	return converted(r, plaintext.Decode)
}

// ReadAll reads a file of at most Limit bytes.
func ReadAll(in io.Reader) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(in, Limit+1))
	if err != nil {
		return nil, ReadError(err)
	}
	if len(data) > Limit {
		return nil, fmt.Errorf("it has more than %d MiB: save it as FASTA or CSV in UTF-8, which may be of any size", Limit>>20)
	}
	return data, nil
}

// converted reads all of a file and makes a text of it.
func converted(in io.Reader, convert func([]byte) (string, error)) (io.Reader, error) {
	data, err := ReadAll(in)
	if err != nil {
		return nil, err
	}
	text, err := convert(data)
	return strings.NewReader(text), err
}

// ReadError is a reader's error in words, nil for none.
func ReadError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, bufio.ErrTooLong):
		return fmt.Errorf("a line has more than %d MiB: give a FASTA file, or a length on each line", Limit>>20)
	}
	return fmt.Errorf("reading stopped before the end of the file: %w", err)
}

// plainRune undoes what copying adds: invisible marks, unusual spaces and wide characters.
func plainRune(r rune) rune {
	switch {
	case r <= unicode.MaxASCII:
		return r
	case r == '\ufeff', r == '\u200b':
		return -1
	case unicode.IsSpace(r):
		return ' '
	case r >= '！' && r <= '～':
		return r - '！' + '!'
	}
	return r
}

// PlainLine returns a line of a streamed file as UTF-8, without what copying adds.
func PlainLine(line string) string {
	if !utf8.ValidString(line) {
		if text, err := plaintext.Decode([]byte(line)); err == nil {
			line = text
		}
	}
	return strings.Map(plainRune, line)
}
