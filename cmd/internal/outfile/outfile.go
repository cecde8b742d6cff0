// Package outfile writes the files that commands are told to write, as with -o. A file that is there already is
// replaced only if it is of the same kind, so that a slip of the hand costs nothing. Its contents tell the kind, and
// never its name.
//
// Start reading at Kind.Write.
package outfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/oomfleet/oomfleet/internal/base/atomicfile"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// Kind is a kind of file that a command writes.
type Kind struct {
	// Name has its article, as in "a memory model".
	Name string
	// Is reports whether some contents are of this kind. They are never empty.
	Is func(contents *io.SectionReader) bool
}

// Check fails if writing to a path would destroy a file of another kind. Call it before work that takes long.
func (k Kind) Check(path string) error {
	return Inspect(path, func(contents *io.SectionReader) error {
		if k.Is(contents) {
			return nil
		}
		const form = "%s exists and is not %s, so it stays as it is: remove it, or name another file"
		return exitcode.Usagef(form, path, k.Name)
	})
}

// Write replaces a file of this kind, or makes a new one. After any error, the path is as it was.
func (k Kind) Write(path string, write func(io.Writer) error) error {
	if err := k.Check(path); err != nil {
		return err
	}
	if err := atomicfile.Write(path, 0o644, write); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// WriteText is Write for contents that are at hand.
func (k Kind) WriteText(path, text string) error {
	return k.Write(path, func(w io.Writer) error {
		_, err := io.WriteString(w, text)
		return err
	})
}

// Inspect calls look with the contents that writing to a path would destroy, if there are any.
func Inspect(path string, look func(contents *io.SectionReader) error) error {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || path == os.Stdout.Name() { // the standard output is appended to
		return nil
	}
	if err == nil && (!info.Mode().IsRegular() || info.Size() == 0) {
		return nil
	}
	file, err := os.Open(path)
	if err != nil {
		return exitcode.Usagef("cannot tell what %s holds: %w; name another file", path, errors.Unwrap(err))
	}
	defer file.Close() //nolint:errcheck // nothing was written
	if info, err = file.Stat(); err != nil {
		return err
	}
	return look(io.NewSectionReader(file, 0, info.Size()))
}

// BeginsWith returns the test of a kind whose files all begin with some text.
func BeginsWith(text string) func(*io.SectionReader) bool {
	return func(contents *io.SectionReader) bool {
		start := make([]byte, len(text))
		_, err := contents.ReadAt(start, 0)
		return err == nil && bytes.Equal(start, []byte(text))
	}
}

// Trace is the kind of a recording in Parquet.
var Trace = Kind{Name: "a trace file", Is: func(contents *io.SectionReader) bool {
	_, _, err := trace.Decode(contents, contents.Size()) // any Parquet file would pass DecodeMeta
	return err == nil
}}

// MemoryModel is the kind of the files that `program predict` reads.
var MemoryModel = Kind{Name: "a memory model", Is: func(contents *io.SectionReader) bool {
	_, err := memorymodel.Read(contents, "")
	return err == nil
}}
