package snapshot

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
)

// longSnapshot is a history of so many events, as a pickler writes it.
func longSnapshot(events int) *bytes.Reader {
	const (
		head  = "\x80\x04}\x8c\x0ddevice_traces]]}(\x8c\x06action\x94\x8c\x08snapshot\x94\x8c\x04size\x94K\x00ua"
		event = "}(h\x00h\x01h\x02\x8a\x08\x00\x00\x00\x00\x00\x00\x00\x00ua"
	)
	return bytes.NewReader(append(append([]byte(head), bytes.Repeat([]byte(event), events-1)...), "as."...))
}

func TestTooManyEventsAreRefusedBeforeTheyAreRead(t *testing.T) {
	file := longSnapshot(MaxEvents + 2)
	_, err := ReadWithCopy(file, io.NewSectionReader(file, 0, file.Size()))
	if read := file.Size() - int64(file.Len()); !errors.Is(err, errManyEvents) || read > file.Size()/20 {
		t.Errorf("%v after %d of %d bytes", err, read, file.Size())
	}
	file = longSnapshot(2 * countAheadFrom)
	if s, err := ReadWithCopy(file, io.NewSectionReader(file, 0, file.Size())); err != nil || len(s.Devices[0].Events) != 2*countAheadFrom {
		t.Errorf("a long snapshot within the limit: %v", err)
	}
	if _, err := Read(io.NewSectionReader(file, 0, MaxSize+1)); !errors.Is(err, errLong) {
		t.Errorf("a file over the limit of size: %v", err)
	}
}

func TestKeysAreCountedOnceAcrossBuffers(t *testing.T) {
	const keys = inputBuffer
	for _, filler := range []string{"", "x", "xyz", "(h\x00K"} {
		text := strings.Repeat("(h\x00h"+filler, keys)
		for limit, want := range map[int]bool{keys - 1: true, keys: false} {
			if got := hasMoreKeys(strings.NewReader(text), []byte("(h\x00"), limit); got != want {
				t.Errorf("filler %q, limit %d: %v", filler, limit, got)
			}
		}
	}
}
