package snapshot

import (
	"errors"
	"fmt"
)

// Limits of what a file may ask for. Picklers put at most 1,000 things on the
// stack before they add them to a list, and a snapshot is nested eight deep.
const (
	maxStack = 1 << 16
	maxMarks = 32
	maxMemo  = 1 << 27
	// maxKept is the longest text whose content is kept, keptTexts how many of
	// those that are referred to again.
	maxKept   = 4 << 10
	keptTexts = 1 << 16
	// maxEmpty is how much is read before the first block, segment or event: a
	// snapshot begins with them.
	maxEmpty = 8 << 20
)

const recordLess = "record fewer steps, or give _record_memory_history a lower max_entries"

var (
	errLong       = errors.New("it is larger than the limit of 4 GiB: " + recordLess)
	errManyEvents = fmt.Errorf("it has more than %d events: %s", MaxEvents, recordLess)
)

// The fewest bytes of a file, on average, for an entry of the memo, an event or a block, and
// a segment. Snapshots take more: each has several keys. So memory follows a file's length.
const (
	memoBytes    = 8
	eventBytes   = 20
	segmentBytes = 64
)

var errCrowded = errors.New("the pickle is damaged or not a memory snapshot: it has too many objects for its size")

// crowded is whether what was read so far is too short for n things of so many bytes.
func (m *machine) crowded(n int, each int64) bool {
	const slack = 1 << 16
	return int64(n-slack)*each > m.in.pos()
}

// settingsDepth is how many dicts are open at most while settings are read: they lie
// near the top.
const settingsDepth = 16
