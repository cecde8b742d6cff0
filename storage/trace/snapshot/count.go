package snapshot

import (
	"bytes"
	"io"
)

// Taking events apart is slow, and a file's size says little of their number, since stacks may
// fill most of it. But a pickler begins every event with the same few bytes: the mark of a
// dict's items and the key "action". Searching for those takes a fraction of the time.

// countAheadFrom is the number of events from which a snapshot is long enough to count.
const countAheadFrom = 1 << 17

// countAhead counts the events in the copy if the instruction at start was an event's first key.
// It finds too few in a file of another form, which is then refused when its events are read.
func (m *machine) countAhead(start int64) error {
	last, from := len(m.stack)-1, start-1-m.in.read
	if last < 0 || m.stack[last].kind != text || m.stack[last].word != wordAction || from < 0 || m.in.buf[from] != opMark {
		return nil
	}
	copied := io.LimitReader(m.copied, MaxSize)
	m.copied = nil
	if hasMoreKeys(copied, m.in.buf[from:m.in.at], MaxEvents) {
		return errManyEvents
	}
	return nil
}

// hasMoreKeys reports whether a key occurs more than limit times with a text as its value.
// It stops at an error, which the caller meets again.
func hasMoreKeys(r io.Reader, key []byte, limit int) bool {
	buf, kept, count := make([]byte, inputBuffer), 0, 0
	for count <= limit {
		n, err := io.ReadFull(r, buf[kept:])
		window := buf[:kept+n]
		for rest := window; ; {
			at := bytes.Index(rest, key)
			if at < 0 || at+len(key) == len(rest) {
				break
			}
			rest = rest[at+len(key):]
			switch rest[0] {
			case opGet, opLongGet, opShortText, opText, opMemoize, opFrame:
				count++
			}
		}
		if err != nil {
			break
		}
		kept = copy(buf, window[len(window)-len(key):])
	}
	return count > limit
}
