package memprofile

import (
	"cmp"
	"hash/fnv"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

// Summary is what Diff needs of a recording, so that only one is in memory at a time.
type Summary struct {
	Profile
	lines []*fingerprint // every line that allocates, in the order of the source
}

// fingerprint is what a line does during the whole run. It identifies the line after an edit.
type fingerprint struct {
	Location
	callees, sizes map[uint64]bool // the library functions that it calls, and the sizes that it asks for
	held           proto.Bytes     // in the Profile
}

// maxFeatures is how many callees, and how many sizes, a fingerprint keeps.
const maxFeatures = 32

// Summarize prepares a recording for Diff.
func Summarize(r *trace.Recording) Summary {
	s := Summary{Profile: Top(r)}
	if !s.HasStacks {
		return s
	}
	a, lines, bySite := newAnalysis(r), map[Location]*fingerprint{}, map[sampleKey]*fingerprint{}
	for i, e := range r.Events {
		if e.Action != allocator.Alloc && e.Action != allocator.OOM {
			continue
		}
		key := sampleKey{site: r.SiteAt(i), before: i < r.Missing.Before}
		f := bySite[key]
		if f == nil {
			at := a.locate(i)
			f = cmp.Or(lines[at], &fingerprint{Location: at, callees: map[uint64]bool{}, sizes: map[uint64]bool{}})
			if lines[at], bySite[key] = f, f; len(f.callees) < maxFeatures {
				f.callees[hashCallees(key.site, at)] = true
			}
		}
		if len(f.sizes) < maxFeatures {
			f.sizes[uint64(e.Size)] = true
		}
	}
	for _, line := range s.Lines {
		lines[line.Location].held = line.Bytes
	}
	if s.Refused != nil {
		lines[s.Refused.Location].held += s.Refused.Bytes
	}
	s.lines = slices.SortedFunc(maps.Values(lines), func(x, y *fingerprint) int { return compareLocations(x.Location, y.Location) })
	return s
}

// hashCallees identifies the function that a line calls and the one that allocates.
// What lies between, line numbers and generated files change with a library's version.
func hashCallees(site *snapshot.Site, line Location) uint64 {
	h, stack := fnv.New64a(), trimStack(site.Frames())
	if n := slices.Index(stack, line); n > 0 {
		for _, at := range []Location{stack[0], stack[n-1]} {
			if !strings.HasPrefix(at.File, "/") {
				h.Write([]byte(at.File))
			}
			h.Write([]byte(at.Function))
		}
	}
	return h.Sum64()
}

// Change is how much more a line holds in the second recording. Its Location is that
// in the second, unless it allocates only in the first.
type Change struct {
	Location
	Bytes  proto.Bytes `json:"change_bytes"`
	Before proto.Bytes `json:"before_bytes"`
	After  proto.Bytes `json:"after_bytes"`
	// Status is "added", "removed" or "changed"; Was is where a line stood that has moved.
	Status string    `json:"status"`
	Was    *Location `json:"was,omitempty"`
}

// Diff compares each line's memory at the two peaks, and returns the changes, largest
// of either sign first. There are none unless both recordings have stacks.
func Diff(before, after Summary) []Change {
	changes := []Change{}
	if !before.HasStacks || !after.HasStacks {
		return changes
	}
	partner := matchLines(before.lines, after.lines)
	for _, f := range after.lines {
		c := Change{Location: f.Location, After: f.held, Bytes: f.held, Status: "added"}
		if old := partner[f]; old != nil {
			c.Before, c.Bytes, c.Status = old.held, f.held-old.held, "changed"
			if old.Line != f.Line || pathSuffix(old.File, 1) != pathSuffix(f.File, 1) {
				c.Was = &old.Location
			}
		}
		changes = append(changes, c)
	}
	for _, f := range before.lines {
		if partner[f] == nil {
			changes = append(changes, Change{Location: f.Location, Before: f.held, Bytes: -f.held, Status: "removed"})
		}
	}
	changes = slices.DeleteFunc(changes, func(c Change) bool { return c.Bytes == 0 })
	slices.SortStableFunc(changes, func(x, y Change) int { return cmp.Compare(max(y.Bytes, -y.Bytes), max(x.Bytes, -x.Bytes)) })
	return changes
}

// PeakMoved reports whether different lines reach the two peaks.
func PeakMoved(before, after Summary) bool {
	if before.Peak == nil || after.Peak == nil {
		return false
	}
	return matchLines(before.lines, after.lines)[before.peakLine()] != after.peakLine()
}

func (s Summary) peakLine() *fingerprint {
	return s.lines[slices.IndexFunc(s.lines, func(f *fingerprint) bool { return f.Location == s.Peak.Location })]
}
