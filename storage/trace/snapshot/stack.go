package snapshot

import (
	"cmp"
	"encoding/binary"
)

// Limits of a table of stacks. Allocations beyond maxSites, or beyond that many
// frames, have no site. Once half of the sites or all of maxStackFrames are used,
// a new stack keeps only its lines At and From.
const (
	maxSites       = 1 << 17
	maxStackFrames = 1 << 21
)

// StackTable keeps each frame and each stack once.
type StackTable struct {
	frames   []*frameInfo // numbered from 1; 0 is none
	frameIDs map[Frame]uint32
	sites    []*Site           // likewise
	siteIDs  map[string]uint32 // by the numbers of their frames
	pending  []byte            // the numbers of the frames pushed so far
	kept     int               // frames in all stacks
	// convolution is whether any stack goes through one.
	convolution bool
}

// stackPart is what a dict says of stacks.
type stackPart struct {
	frame   Frame // where it is one
	frameID uint32
	site    uint32 // of an event or a block
	memo    uint32 // see resolve
}

// NewStackTable returns an empty table.
func NewStackTable() *StackTable {
	return &StackTable{frames: []*frameInfo{nil}, frameIDs: map[Frame]uint32{}, sites: []*Site{nil}, siteIDs: map[string]uint32{}}
}

// Add returns the site of a stack, innermost frame first; nil if it has no line of Python.
func (t *StackTable) Add(frames []Frame) *Site {
	for _, f := range frames {
		t.push(t.frame(f))
	}
	id := t.endStack()
	return t.sites[id]
}

// frame is the number of a frame; those of C++ have none.
func (t *StackTable) frame(f Frame) uint32 {
	if !isPython(f.File) {
		return 0
	}
	id, known := t.frameIDs[f]
	if !known && len(t.frames) < maxSites {
		id = uint32(len(t.frames))
		t.frames, t.frameIDs[f] = append(t.frames, describeFrame(f)), id
	}
	return id
}

func (t *StackTable) push(frame uint32) {
	if frame != 0 {
		t.pending = binary.LittleEndian.AppendUint32(t.pending, frame)
	}
}

// endStack returns the number of the stack that was pushed. A known one costs one lookup.
func (t *StackTable) endStack() uint32 {
	key := t.pending
	if len(key) == 0 {
		return 0
	}
	t.pending = key[:0]
	id, known := t.siteIDs[string(key)]
	if !known && (len(t.sites) >= maxSites/2 || t.kept+len(key)/4 > maxStackFrames) {
		key = t.shortenStack(key)
		id, known = t.siteIDs[string(key)]
	}
	if known || len(key) == 0 || len(t.sites) == maxSites {
		return id
	}
	frames := make([]*frameInfo, len(key)/4)
	for i := range frames {
		frames[i] = t.frames[binary.LittleEndian.Uint32(key[4*i:])]
	}
	id = uint32(len(t.sites))
	t.sites, t.siteIDs[string(key)], t.kept = append(t.sites, newSite(frames)), id, t.kept+len(frames)
	return id
}

// shortenStack reduces a key, in place, to the frames At and From.
func (t *StackTable) shortenStack(key []byte) []byte {
	short := key[:0]
	for ; len(key) > 0; key = key[4:] {
		f := t.frames[binary.LittleEndian.Uint32(key)]
		if f.user {
			return append(short, key[:4]...)
		}
		if !f.torch && len(short) == 0 {
			short = append(short, key[:4]...)
		}
	}
	return short
}

// setStack notes what a key of a frame, or the frames of an event, say.
func (m *machine) setStack(r *record, key word, v *value) {
	switch {
	case key == wordFile:
		r.frame.File = v.text
	case key == wordFunction:
		r.frame.Function = cmp.Or(v.text, words[v.word])
	case key == wordLine:
		r.frame.Line = v.n
	case v.kind == list:
		c := &m.collections[v.n]
		r.site = c.site
		m.resolve(c.memo, siteRef, r.site)
	case v.kind == siteRef:
		r.site = uint32(v.n)
	}
}

// endFrames gives a list the stack that was pushed. Picklers add 1,000 frames at a
// time; of a deeper stack, the first part that has a line of the user's is kept.
func (m *machine) endFrames(c *collection) {
	if id := m.stacks.endStack(); id != 0 && (c.site == 0 || m.stacks.sites[c.site].From.File == "") {
		c.site = id
	}
}

// resolve says what an entry of the memo has come to: a pickle keeps a dict or a
// list there while it is still empty. memo counts from 1; 0 is no entry.
func (m *machine) resolve(memo uint32, k kind, id uint32) {
	if memo > 0 {
		m.memo[memo-1] = uint32(k)<<28 | id
	}
}
