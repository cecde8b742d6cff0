package registry

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"hash"
	"io"
	"maps"
	"slices"
	"time"
)

// SnapshotVersion is the first version of snapshots and backups. Every build reads it.
const SnapshotVersion = 1

const snapshotFormat = "oomfleet-registry"

// A snapshot is JSON lines: a header, one line for each item in sorted order
// (so that equal states are equal bytes), and an end line with the SHA-256 of
// all before it. A file without a matching end line was cut or altered.
type snapshotHeader struct {
	Format       string    `json:"format"`
	Version      int       `json:"version"`
	AppliedIndex uint64    `json:"applied_index"`
	AppliedTime  time.Time `json:"applied_time"`
	Late         int       `json:"late"`
	Restored     uint64    `json:"restored_index,omitempty"`
	Removed      uint64    `json:"removed_index,omitempty"`
	Inventory    uint64    `json:"inventory_index,omitempty"`
	Jobs         uint64    `json:"jobs_index,omitempty"`
	Forgot       time.Time `json:"forgot,omitzero"`
	LastBackup   time.Time `json:"last_backup,omitzero"`
	Increases    Increases `json:"increases,omitempty"`
	Restores     Restores  `json:"restores,omitzero"`
	RunsCompared bool      `json:"runs_compared,omitempty"`
	FleetID      string    `json:"fleet_id,omitempty"`
}

// earlierSettled is one settlement of before a cell was reopened.
type earlierSettled struct {
	Key        Key        `json:"key"`
	Settlement Settlement `json:"settlement"`
}

type snapshotEnd struct {
	SHA256 string `json:"sha256"`
	Lines  int    `json:"lines"`
}

// Snapshot writes the state; see View.WriteSnapshot.
func (m *Machine) Snapshot(w io.Writer) error { return m.View().WriteSnapshot(w) }

// WriteSnapshot writes the view in a form that Restore reads. It may run while
// the machine goes on.
func (v View) WriteSnapshot(w io.Writer) error {
	s := newSnapshotWriter(w)
	header := v.header()
	header.Version = v.snapshotVersion()
	s.line(header)
	v.writeLines(s, nil)
	sum := hex.EncodeToString(s.sum.Sum(nil))
	s.line(snapshotLine{End: &snapshotEnd{SHA256: sum, Lines: s.lines}})
	if err := cmp.Or(s.err, s.out.Flush()); err != nil {
		return fmt.Errorf("write registry snapshot: %w", err)
	}
	return nil
}

// Hash returns the SHA-256 of the view's snapshot in hexadecimal: equal states have equal hashes. It leaves out the end
// line and the format's number, which two releases may choose differently for the same state.
func (v View) Hash() string {
	hash, _ := v.Hashes()
	return hash
}

// Hashes are Hash and Content, at the cost of one.
func (v View) Hashes() (hash, content string) {
	all, backup := newSnapshotWriter(io.Discard), newSnapshotWriter(io.Discard)
	all.line(v.header())
	backup.line(View{Late: v.Late}.header())
	v.writeLines(all, backup.sum)
	if err := cmp.Or(all.err, backup.err); err != nil {
		panic(fmt.Sprintf("registry: plain data always marshals once it came through the log: %v", err))
	}
	return hex.EncodeToString(all.sum.Sum(nil)), hex.EncodeToString(backup.sum.Sum(nil))
}

// header returns the first line as it is hashed, with a version that is always the same.
func (v View) header() snapshotHeader {
	return snapshotHeader{Format: snapshotFormat, Version: SnapshotVersion,
		AppliedIndex: v.AppliedIndex, AppliedTime: v.AppliedTime, Late: v.Late,
		Restored: v.Restored, Removed: v.Removed, Inventory: v.Inventory.Index, Forgot: v.Inventory.Forgot, LastBackup: v.LastBackup, Increases: v.Inventory.Increases,
		Restores: v.Restores, Jobs: v.Jobs.Index, RunsCompared: v.Inventory.RunsCompared, FleetID: v.FleetID}
}

// writeLines writes all but the header and the end line. content, unless it is nil, also gets the lines of the results.
func (v View) writeLines(s *snapshotWriter, content io.Writer) {
	s.also = content
	v.writeItems(s)
	s.also = nil
	for _, id := range slices.Sorted(maps.Keys(v.Inventory.GPUs)) {
		s.line(snapshotLine{GPU: v.Inventory.GPUs[id]})
	}
	v.Jobs.writeLines(s)
	v.writeSuspicions(s)
	v.writeNoFormulas(s)
	for _, key := range slices.SortedFunc(maps.Keys(v.Served), GroupKey.Compare) {
		for _, r := range v.Served[key] {
			s.line(snapshotLine{Revision: r})
		}
	}
	for _, id := range slices.Sorted(maps.Keys(v.Members)) {
		s.line(snapshotLine{Member: new(v.Members[id])})
	}
}

// writeItems writes the results that a backup holds.
func (v View) writeItems(s *snapshotWriter) {
	for _, id := range slices.Sorted(maps.Keys(v.Sweeps)) {
		s.line(snapshotLine{Sweep: v.Sweeps[id]})
	}
	records := make([]*Record, 0, v.Records.Len())
	for _, r := range v.Records.All() {
		records = append(records, r)
	}
	slices.SortFunc(records, func(a, b *Record) int { return a.Key.Compare(b.Key) })
	for _, r := range records {
		s.line(snapshotLine{Record: r})
	}
	for _, key := range slices.SortedFunc(maps.Keys(v.Settlements), Key.Compare) {
		for _, earlier := range v.Settlements[key] {
			s.line(snapshotLine{Settlement: &earlierSettled{key, *earlier}})
		}
	}
	for _, key := range v.GroupKeys() {
		for _, set := range v.History[key] {
			s.line(snapshotLine{History: set})
		}
		if set := v.Coefficients[key]; set != nil {
			s.line(snapshotLine{Coefficients: set})
		}
	}
	for _, key := range slices.SortedFunc(maps.Keys(v.Programs), FamilyKey.Compare) {
		s.line(snapshotLine{Program: v.Programs[key]})
	}
	v.writeKnownEdges(s)
}

// Compare orders keys: origin, then cell id.
func (k Key) Compare(o Key) int {
	return cmp.Or(cmp.Compare(k.Origin, o.Origin), cmp.Compare(k.Cell, o.Cell))
}

// Compare orders keys: origin, quota kind, group.
func (k GroupKey) Compare(o GroupKey) int {
	return cmp.Or(cmp.Compare(k.Origin, o.Origin), cmp.Compare(k.QuotaKind, o.QuotaKind), cmp.Compare(k.Group, o.Group))
}

type snapshotWriter struct {
	out   *bufio.Writer
	sum   hash.Hash
	also  io.Writer // takes the lines too; nil for none
	lines int
	err   error // the first one; later lines are dropped
}

func newSnapshotWriter(w io.Writer) *snapshotWriter {
	return &snapshotWriter{out: bufio.NewWriterSize(w, 1<<16), sum: sha256.New()}
}

func (s *snapshotWriter) line(value any) {
	if s.err != nil {
		return
	}
	text, err := json.Marshal(value)
	if err != nil {
		s.err = err
		return
	}
	text = append(text, '\n')
	s.sum.Write(text)
	if s.also != nil {
		s.also.Write(text) //nolint:errcheck // a hash takes everything
	}
	s.lines++
	_, s.err = s.out.Write(text)
}

// Restore replaces the state by that of a snapshot. On any error the machine
// stays as it was. A cut or altered snapshot gives ErrSnapshotDamaged, one that
// another version wrote ErrSnapshotVersion; both say how to recover.
func (m *Machine) Restore(r io.Reader) error {
	next, err := readSnapshot(r)
	if err != nil {
		return fmt.Errorf("restore registry snapshot: %w", err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.v, m.owned = next.v, nil
	return nil
}

func damaged(line int, what string) error {
	return fmt.Errorf("%w at line %d: %s; to recover, move it out of the way and start from the snapshot before it, "+
		"or empty this node's data folder and let the leader send its state", ErrSnapshotDamaged, line, what)
}

func readSnapshot(r io.Reader) (*Machine, error) {
	in := bufio.NewReaderSize(r, 1<<16)
	sum, next := sha256.New(), New()
	for number := 1; ; number++ {
		text, err := in.ReadBytes('\n')
		if err == io.EOF {
			return nil, damaged(number, "it is truncated")
		}
		if err != nil {
			return nil, fmt.Errorf("read line %d: %w", number, err)
		}
		if number == 1 {
			if err := next.readHeader(text); err != nil {
				return nil, err
			}
			sum.Write(text)
			continue
		}
		var line snapshotLine
		if err := decodeStrict(text, &line); err != nil {
			return nil, damaged(number, fmt.Sprintf("%.300v", err))
		}
		if line.End == nil {
			sum.Write(text)
			if !next.readLine(line) {
				return nil, damaged(number, "unknown record type")
			}
			continue
		}
		if line.End.Lines != number-1 || line.End.SHA256 != hex.EncodeToString(sum.Sum(nil)) {
			return nil, damaged(number, "its checksum does not match")
		}
		if _, err := in.ReadByte(); err != io.EOF {
			return nil, damaged(number+1, "unexpected data after the last record")
		}
		return next, nil
	}
}

// readHeader looks at format and version first, and leniently: the header of
// another version may have fields that this build does not know.
func (m *Machine) readHeader(text []byte) error {
	var known struct {
		Format  string `json:"format"`
		Version int    `json:"version"`
	}
	if err := json.NewDecoder(bytes.NewReader(text)).Decode(&known); err != nil || known.Format != snapshotFormat {
		return damaged(1, "the snapshot header is missing")
	}
	if known.Version < SnapshotVersion || known.Version > NewestCommandVersion() {
		return fmt.Errorf("%w: version %d, this build reads up to %d; to recover, start the build that wrote it or a newer one",
			ErrSnapshotVersion, known.Version, NewestCommandVersion())
	}
	var header snapshotHeader
	if err := decodeStrict(text, &header); err != nil {
		return damaged(1, fmt.Sprintf("%.300v", err))
	}
	v := &m.v
	v.AppliedIndex, v.AppliedTime, v.Late, v.LastBackup = header.AppliedIndex, header.AppliedTime, header.Late, header.LastBackup
	v.Restored, v.Restores, v.Removed = header.Restored, header.Restores, header.Removed
	v.Inventory.Index, v.Inventory.Forgot, v.Inventory.Increases = header.Inventory, header.Forgot, header.Increases
	v.Inventory.RunsCompared = header.RunsCompared
	v.Jobs.Index = header.Jobs
	v.FleetID = header.FleetID
	return nil
}
