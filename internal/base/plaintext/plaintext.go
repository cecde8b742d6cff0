// Package plaintext turns the text files that people save, or paste together, into plain UTF-8.
//
// It reads UTF-8, and UTF-16 with a byte order mark, and guesses no other encoding. A letter of another one, such as
// Windows-1252, becomes U+FFFD. That does no harm in a comment, so readers call CheckLetters on the text that they use.
package plaintext

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ErrLetters is returned for a text with letters that could not be decoded.
var ErrLetters = errors.New("it has characters that are not UTF-8, as in Windows-1252: save the file as UTF-8")

// ErrZeros is returned for a file with zero bytes, which no text has.
var ErrZeros = errors.New("it is not a text file, or is UTF-32 or UTF-16 without a byte order mark: save it as UTF-8")

func newDecoder() transform.Transformer { return unicode.BOMOverride(unicode.UTF8.NewDecoder()) }

// NewReader decodes a stream.
func NewReader(in io.Reader) io.Reader { return transform.NewReader(in, newDecoder()) }

// Decode returns a file's text. Lines that end in a carriage return alone get a line feed instead.
func Decode(data []byte) (string, error) {
	text, _, err := transform.String(newDecoder(), string(data))
	switch {
	case err != nil:
		return "", err
	case strings.Contains(text, "\x00"):
		return "", ErrZeros
	case !strings.Contains(text, "\n"):
		return strings.ReplaceAll(text, "\r", "\n"), nil
	}
	return text, nil
}

// ReadFile returns a file's text as Decode does.
func ReadFile(path string) (string, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	text, err := Decode(data)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// CheckLetters fails with ErrLetters if some of a text could not be decoded.
func CheckLetters(text string) error {
	if strings.ContainsRune(text, utf8.RuneError) {
		return ErrLetters
	}
	return nil
}

// Explain adds ErrLetters to an error that quotes text which could not be decoded. err may be nil.
func Explain(err error) error {
	if err == nil || CheckLetters(err.Error()) == nil {
		return err
	}
	return fmt.Errorf("%w\n%w", err, ErrLetters)
}
