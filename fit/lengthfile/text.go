package lengthfile

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"

	"github.com/oomfleet/oomfleet/fit/runtable"
	"github.com/oomfleet/oomfleet/internal/plaintext"
)

// limit bounds a line, and all of a file that cannot be read line by line.
const limit = runtable.Limit

// textOf undoes gzip, UTF-16 and .xlsx.
func textOf(in io.Reader) (io.Reader, error) {
	r := bufio.NewReader(in)
	if head, _ := r.Peek(2); string(head) == "\x1f\x8b" { // a shorter file is plain, and an error comes again
		unpacked, err := gzip.NewReader(r)
		if err != nil {
			return nil, readError(err)
		}
		r = bufio.NewReader(unpacked)
	}
	head, _ := r.Peek(256)
	switch {
	case bytes.HasPrefix(head, []byte("PK\x03\x04")):
		return converted(r, sheetText)
	case !bytes.Contains(head, []byte{0}):
		return r, nil
	}
	if text, err := plaintext.Decode(head); err != nil {
		return nil, err
	} else if strings.Contains(text, "\x00") {
		return nil, errors.New("it is no text: unpack it, or save it as FASTA, CSV or .xlsx")
	}
	return converted(r, plaintext.Decode)
}

// converted reads all of a file and makes a text of it.
func converted(in io.Reader, convert func([]byte) (string, error)) (io.Reader, error) {
	data, err := io.ReadAll(io.LimitReader(in, limit+1))
	if err != nil {
		return nil, readError(err)
	}
	if len(data) > limit {
		return nil, fmt.Errorf("it has more than %d MiB: save it as text in UTF-8, which may be of any size", limit>>20)
	}
	text, err := convert(data)
	return strings.NewReader(text), err
}

// readError is a reader's error in words, nil for none.
func readError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, bufio.ErrTooLong):
		return fmt.Errorf("a line has more than %d MiB: give a FASTA file, or a length on each line", limit>>20)
	}
	return fmt.Errorf("it cannot be read to its end: %w", err)
}

// usual undoes what copying adds: invisible marks, unusual spaces and wide characters.
func usual(r rune) rune {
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
