// Package plaintext owns what a text file of a person is as plain UTF-8, whatever
// program saved it or wherever it was copied from. It refuses to know what the text
// says.
//
// Start reading at Decode.
package plaintext

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

// Decode turns a text of any usual encoding into UTF-8 with line feeds, without a
// mark. What is no UTF-8 is taken for the encoding of Windows in the West.
func Decode(data []byte) (string, error) {
	from := wide(data)
	switch {
	case bytes.HasPrefix(data, []byte("\xff\xfe\x00\x00")), bytes.HasPrefix(data, []byte("\x00\x00\xfe\xff")):
		return "", errors.New("it is encoded in UTF-32; save it as UTF-8")
	case from != nil && len(data)%2 != 0:
		return "", errors.New("it is encoded in UTF-16 and cut off in the middle of a character")
	case from == nil && !utf8.Valid(data):
		from = charmap.Windows1252
	}
	if from != nil {
		var err error
		if data, err = from.NewDecoder().Bytes(data); err != nil {
			return "", fmt.Errorf("decode %v: %w", from, err)
		}
	}
	text := strings.TrimPrefix(string(data), "\ufeff")
	if strings.Contains(text, "\r") && !strings.Contains(text, "\n") {
		text = strings.ReplaceAll(text, "\r", "\n")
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

// wide is UTF-16 in the data's byte order, nil for another encoding. Without a mark, it is
// told by the zeros that every second byte of a table has.
func wide(data []byte) encoding.Encoding {
	head := data[:min(len(data), 256)]
	zeros := [2]int{}
	for i, b := range head {
		if b == 0 {
			zeros[i%2]++
		}
	}
	switch {
	case bytes.HasPrefix(data, []byte("\xff\xfe")), zeros[1] > len(head)/3 && zeros[0] == 0:
		return unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
	case bytes.HasPrefix(data, []byte("\xfe\xff")), zeros[0] > len(head)/3 && zeros[1] == 0:
		return unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
	}
	return nil
}

// spaces are characters that look like a space, or like nothing, and are neither to
// a parser: web pages, chats and word processors leave them in what is copied.
var spaces = strings.NewReplacer("\u00a0", " ", "\u2007", " ", "\u202f", " ", "\u3000", " ", "\u2003", " ", "\u2002", " ", "\u200b", "", "\ufeff", "")

// Pasted is a text without what copying adds: unusual spaces, and the fence around
// a block of code, in whose place a line stays empty.
func Pasted(text string) string {
	text = spaces.Replace(text)
	lines := strings.Split(text, "\n")
	first, last := 0, len(lines)-1
	for first < last && strings.TrimSpace(lines[first]) == "" {
		first++
	}
	for last > first && strings.TrimSpace(lines[last]) == "" {
		last--
	}
	const fence = "```"
	if first == last || !strings.HasPrefix(lines[first], fence) || strings.TrimSpace(lines[last]) != fence {
		return text
	}
	lines[first], lines[last] = "", ""
	return strings.Join(lines, "\n")
}

// directive is the first line of a YAML file that names its version; 1.1 and 1.2 read
// the same here.
var directive = regexp.MustCompile(`^\s*%YAML 1\.[0-9]+[ \t]*(?:#.*)?\n`)

// YAML is a YAML file as its parser takes it: Decode, then Pasted, and without the
// line that names YAML's version. Every line keeps its number.
func YAML(data []byte) (string, error) {
	text, err := Decode(data)
	if err != nil {
		return "", err
	}
	text = Pasted(text)
	if head := directive.FindString(text); head != "" {
		text = strings.Repeat("\n", strings.Count(head, "\n")) + text[len(head):]
	}
	return text, nil
}
