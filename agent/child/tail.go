package child

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"golang.org/x/sys/unix"
)

// tailSize is how many bytes of a stream's end are kept.
const tailSize = 64 << 10

// tail keeps the last bytes of a pipe, exactly as they came, and never lets its
// writer wait: a run that floods stderr loses the beginning, not its speed.
type tail struct {
	pipe *os.File

	mu   sync.Mutex // guards kept, and reads of the pipe
	kept []byte     // the last tailSize bytes since the present run began
}

// follow reads the pipe until its end or until the pipe is closed.
func (t *tail) follow() {
	raw, err := t.pipe.SyscallConn()
	if err != nil {
		return
	}
	// Reading inside the callback, under the lock, lets drain know that no
	// bytes are on their way between the kernel and kept. The poller is
	// edge-triggered: the callback may only wait once the pipe is empty.
	raw.Read(func(fd uintptr) bool { //nolint:errcheck // the pipe was closed, or its deadline has passed
		var err error
		for err == nil {
			err = t.readSome(int(fd))
		}
		return err != unix.EAGAIN
	})
}

// readSome takes at most a few hundred kilobytes, so that a flood does not keep
// the lock for good. It returns nil if there may be more, and EAGAIN if nothing is there now.
func (t *tail) readSome(fd int) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	var buf [16 << 10]byte
	for range 16 {
		n, err := unix.Read(fd, buf[:])
		switch {
		case err == unix.EINTR:
		case err != nil || n == 0:
			return cmp.Or(err, io.EOF)
		default:
			t.kept = append(t.kept, buf[:n]...)
			t.kept = t.kept[max(0, len(t.kept)-tailSize):]
		}
	}
	return nil
}

// begin marks the present end: bytes takes nothing from before it.
func (t *tail) begin() {
	t.drain()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.kept = nil
}

// bytes is the kept end of what came since begin, with all that processes which
// have ended meanwhile ever wrote.
func (t *tail) bytes() []byte {
	t.drain()
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.kept)
}

func (t *tail) drain() {
	if raw, err := t.pipe.SyscallConn(); err == nil {
		raw.Control(func(fd uintptr) { t.readSome(int(fd)) }) //nolint:errcheck // closed: nothing more comes
	}
}

// printable is raw output as text: control bytes other than newline and tab,
// and bytes that are not UTF-8, become \x00 to \xff. Nothing else changes.
func printable(raw []byte) string {
	var b strings.Builder
	for len(raw) > 0 {
		r, n := utf8.DecodeRune(raw)
		switch {
		case r == utf8.RuneError && n == 1, r < ' ' && r != '\n' && r != '\t', r == 0x7f:
			fmt.Fprintf(&b, `\x%02x`, raw[0])
		default:
			b.Write(raw[:n])
		}
		raw = raw[n:]
	}
	return b.String()
}

// lastLine is the last line that is not empty, as printable text.
func (t *tail) lastLine() string {
	text := strings.TrimSpace(printable(t.bytes()))
	return strings.TrimSpace(text[strings.LastIndexByte(text, '\n')+1:])
}
