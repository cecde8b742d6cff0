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
	if bytes.HasPrefix(head, []byte(zipMagic)) {
		return openSheet(r, sheetText)
	}
	if _, err := plaintext.Decode(head); err != nil {
		return nil, err
	}
	return plaintext.NewReader(r), nil
}

// ReadAll reads a file of at most Limit bytes.
func ReadAll(in io.Reader) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(in, Limit+1))
	if err != nil {
		return nil, ReadError(err)
	}
	if len(data) > Limit {
		return nil, fmt.Errorf("it has more than %d MiB: save it as FASTA or CSV, which may be of any size", Limit>>20)
	}
	return data, nil
}

func openSheet(in io.Reader, sheetText func([]byte) (string, error)) (io.Reader, error) {
	data, err := ReadAll(in)
	if err != nil {
		return nil, err
	}
	text, err := sheetText(data)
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

// PlainLine returns a line of a streamed file without what copying adds.
func PlainLine(line string) string { return strings.Map(plainRune, line) }
