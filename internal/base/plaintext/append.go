package plaintext

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"golang.org/x/text/encoding/unicode"
)

// ErrContent is returned when AppendLine leaves a file alone because of what is in it.
var ErrContent = errors.New("it was left as it is")

// AppendLine adds a line of ASCII to a file that people edit, in the file's own encoding and with its own line ends.
// It writes in place, so the owner, the mode and all links stay; mode is for a file that does not exist yet.
// check gets the text as it would be afterwards, and confirm is called last, when only the write is left. If one of
// those three fails, the file keeps its content.
func AppendLine(path, line string, mode fs.FileMode, check func(text string) error, confirm func() error) error {
	old, err := readIfRegular(path)
	if err != nil {
		return err
	}
	addition, err := encodeLine(old, line)
	if err == nil {
		err = checkText(slices.Concat(old, addition), check)
	}
	if err != nil {
		return fmt.Errorf("%s: %w; %w", path, err, ErrContent)
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, mode)
	if err != nil {
		return err
	}
	if err := confirm(); err != nil {
		return errors.Join(err, file.Close())
	}
	written, err := file.Write(addition)
	if err != nil && written > 0 { // the disk is full, and half a line would spoil the file
		err = errors.Join(err, file.Truncate(int64(len(old))))
	}
	return errors.Join(err, file.Close())
}

// readIfRegular returns nothing for a file that is missing, and for a pipe or a terminal, which would wait for input.
func readIfRegular(path string) ([]byte, error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, nil
	}
	return os.ReadFile(path)
}

// encodeLine returns the bytes that give a file one more line. They first end its last line, if that is open.
func encodeLine(file []byte, line string) ([]byte, error) {
	text, err := Decode(file)
	if err != nil {
		return nil, err
	}
	end := findLineEnd(file)
	line += end
	if text != "" && !strings.HasSuffix(text, "\n") {
		line = end + line
	}
	switch {
	case bytes.HasPrefix(file, []byte("\xff\xfe")):
		return unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewEncoder().Bytes([]byte(line))
	case bytes.HasPrefix(file, []byte("\xfe\xff")):
		return unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewEncoder().Bytes([]byte(line))
	}
	return []byte(line), nil
}

func findLineEnd(file []byte) string {
	narrow := bytes.ReplaceAll(file, []byte{0}, nil) // UTF-16 has a zero beside each ASCII character
	switch {
	case bytes.Contains(narrow, []byte("\r\n")):
		return "\r\n"
	case bytes.Contains(narrow, []byte("\r")) && !bytes.Contains(narrow, []byte("\n")):
		return "\r"
	}
	return "\n"
}

func checkText(file []byte, check func(text string) error) error {
	text, err := Decode(file)
	if err != nil {
		return err
	}
	if !strings.HasSuffix(text, "\n") {
		return errors.New("it is encoded in UTF-16 and cut off in the middle of a character")
	}
	return check(text)
}
