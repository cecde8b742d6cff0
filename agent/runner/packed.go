package runner

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
)

// packedPrefix begins the line of a packed trace; no JSON begins so. The form stays
// one line of text, so that a run which is killed while it writes breaks that line,
// and the reader does not wait for bytes that never come.
const packedPrefix = "trace "

// WritePacked writes t as one line in the packed form, in one Write. ParseEvent reads
// it back as it reads the JSON of WriteEvent; BenchmarkTrace compares the two.
func WritePacked(w io.Writer, t *Trace) error {
	if err := t.check(); err != nil {
		return fmt.Errorf("encode trace event: %w", err)
	}
	line := append(make([]byte, 0, 64+2*len(t.ID)+24*len(t.Actions)), packedPrefix...)
	line = base64.StdEncoding.AppendEncode(line, []byte(t.ID))
	line = append(append(line, ' '), t.Actions...)
	raw := make([]byte, 0, 8*len(t.Actions))
	line = appendColumn(line, raw, t.Addr)
	for _, column := range [][]int64{t.Size, t.Stream, t.TimeUS} {
		line = appendColumn(line, raw, column)
	}
	if _, err := w.Write(append(line, '\n')); err != nil {
		return fmt.Errorf("write trace event: %w", err)
	}
	return nil
}

// appendColumn adds a space and a column; raw is scratch space.
func appendColumn[N int64 | uint64](line, raw []byte, column []N) []byte {
	line = append(line, ' ')
	if !slices.ContainsFunc(column, func(n N) bool { return n != 0 }) {
		return line
	}
	raw, _ = binary.Append(raw, binary.LittleEndian, column) // integers always encode
	return base64.StdEncoding.AppendEncode(line, raw)
}

// parsePacked reads what stands behind packedPrefix.
func parsePacked(line []byte) (*Trace, error) {
	const want = 6
	fields := bytes.SplitN(line, []byte(" "), want+1)
	if len(fields) != want {
		return nil, fmt.Errorf("%d fields, want id, actions and %d columns", len(fields), want-2)
	}
	id, err := base64.StdEncoding.AppendDecode(nil, fields[0])
	if err != nil {
		return nil, fmt.Errorf("id: %w", err)
	}
	rows := len(fields[1])
	if rows > MaxTraceRows {
		return nil, tooManyRows(rows)
	}
	t := &Trace{RunID: RunID{ID: string(bytes.ToValidUTF8(id, []byte("\uFFFD")))}, Actions: string(fields[1])}
	t.Ev = t.kind()
	raw := make([]byte, 0, 8*rows)
	if t.Addr, err = parseColumn[uint64](fields[2], raw, rows); err != nil {
		return nil, err
	}
	for i, column := range []*[]int64{&t.Size, &t.Stream, &t.TimeUS} {
		if *column, err = parseColumn[int64](fields[3+i], raw, rows); err != nil {
			return nil, err
		}
	}
	return t, t.check()
}

// parseColumn reads a column of so many rows; raw is scratch space.
func parseColumn[N int64 | uint64](text, raw []byte, rows int) ([]N, error) {
	column := make([]N, rows)
	if len(text) == 0 {
		return column, nil
	}
	raw, err := base64.StdEncoding.AppendDecode(raw, text)
	if err != nil {
		return nil, fmt.Errorf("a column: %w", err)
	}
	if len(raw) != 8*rows {
		return nil, fmt.Errorf("columns of different lengths: %d actions, and a column of %d bytes", rows, len(raw))
	}
	_, err = binary.Decode(raw, binary.LittleEndian, column)
	return column, err
}
