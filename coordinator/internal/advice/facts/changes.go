package facts

import (
	"slices"
	"sync"
)

// fewestChanges is how many a changeLog remembers at least. It also remembers one for each cell of its table, since to
// catch up on more would take longer than to start again.
const fewestChanges = 256

// changeLog lists the sizes at which a table's cells have changed. A table's version is how many there have been. It is
// safe for concurrent use.
type changeLog struct {
	// id tells it from the logs of all other tables of its index.
	id int

	mu        sync.Mutex // guards the rest
	forgotten int
	sizes     []Size
}

func (l *changeLog) add(size Size, cells int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sizes = append(l.sizes, size)
	if kept := max(fewestChanges, cells); len(l.sizes) > 2*kept {
		l.forgotten += len(l.sizes) - kept
		l.sizes = slices.Clone(l.sizes[len(l.sizes)-kept:])
	}
}

func (l *changeLog) version() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.forgotten + len(l.sizes)
}

// between returns the sizes at which two versions differ, whichever is the newer. The caller must not change them.
func (l *changeLog) between(one, other int) (sizes []Size, isKnown bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	first := min(one, other) - l.forgotten
	if first < 0 {
		return nil, false
	}
	return l.sizes[first : max(one, other)-l.forgotten], true
}
