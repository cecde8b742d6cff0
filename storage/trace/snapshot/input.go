package snapshot

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// input is the file as a stream of bytes, of which at most `left` are taken.
type input struct {
	r    io.Reader
	buf  []byte
	at   int // next byte in buf
	end  int
	read int64 // bytes before buf
	left int64
}

const inputBuffer = 256 << 10

func newInput(r io.Reader, most int64) *input {
	return &input{r: r, buf: make([]byte, inputBuffer), left: most}
}

// pos is how many bytes were taken.
func (in *input) pos() int64 { return in.read + int64(in.at) }

// take returns the next n bytes, at most inputBuffer, good until the next call.
func (in *input) take(n int) ([]byte, error) {
	if in.end-in.at < n {
		if err := in.fill(n); err != nil {
			return nil, err
		}
	}
	in.at += n
	return in.buf[in.at-n : in.at], nil
}

func (in *input) fill(n int) error {
	in.read += int64(in.at)
	in.end = copy(in.buf, in.buf[in.at:in.end])
	in.at = 0
	for in.end < n {
		got, err := in.r.Read(in.buf[in.end:])
		in.end += got
		if in.left -= int64(got); in.left < 0 {
			return errLong
		}
		if in.end >= n {
			return nil
		}
		if errors.Is(err, io.EOF) {
			return fmt.Errorf("%w after %d bytes: the copy is incomplete, or the job was killed while writing it", errCutShort, in.read+int64(in.end))
		}
		if err != nil {
			return fmt.Errorf("the file cannot be read to its end: %w", err)
		}
	}
	return nil
}

// skip passes over n bytes.
func (in *input) skip(n int64) error {
	for n > 0 {
		part := min(n, inputBuffer)
		if _, err := in.take(int(part)); err != nil {
			return err
		}
		n -= part
	}
	return nil
}

// number reads n bytes, at most 8, as an unsigned number.
func (in *input) number(n int) (uint64, error) {
	b, err := in.take(n)
	if err != nil {
		return 0, err
	}
	var whole [8]byte
	copy(whole[:], b)
	return binary.LittleEndian.Uint64(whole[:]), nil
}
