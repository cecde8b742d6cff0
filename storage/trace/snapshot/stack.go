package snapshot

import (
	"cmp"
	"strings"
)

// Frame is a line of Python.
type Frame struct {
	File     string
	Line     int64
	Function string
}

// Site is what is kept of the stack of an allocation. Equal sites of one snapshot
// are one pointer.
type Site struct {
	// At is the innermost line outside PyTorch itself.
	At Frame
	// From is the innermost line outside all installed packages: the user's own.
	// It is zero where the stack has none.
	From Frame
}

// maxSites is how many frames, and how many sites, are told apart. Allocations
// beyond that have no site.
const maxSites = 1 << 16

// siteKey is a site by the numbers of its frames.
type siteKey struct{ at, from uint32 }

// stackTable numbers the frames and sites of a snapshot, from 1 on; 0 is none.
type stackTable struct {
	frames   []Frame
	own      []bool // of each frame: whether it is outside all installed packages
	frameIDs map[Frame]uint32
	sites    []*Site
	siteIDs  map[siteKey]uint32
	// convolution is whether any stack goes through one.
	convolution bool
}

// stackPart is what a dict says of stacks.
type stackPart struct {
	frame Frame  // where it is one
	site  uint32 // of an event
	memo  uint32 // see resolve
}

func newStackTable() stackTable {
	return stackTable{frames: []Frame{{}}, own: []bool{false}, frameIDs: map[Frame]uint32{}, sites: []*Site{nil}, siteIDs: map[siteKey]uint32{}}
}

// isPython is whether a file of a stack is Python's, a notebook's cell included.
func isPython(file string) bool {
	return strings.HasSuffix(file, ".py") || strings.HasPrefix(file, "<ipython-input-")
}

// frame is the number of a frame; those of C++ and of PyTorch have none.
func (t *stackTable) frame(f Frame) uint32 {
	if !isPython(f.File) {
		return 0
	}
	f.File = strings.ReplaceAll(f.File, `\`, "/")
	_, inPackage, installed := strings.Cut(f.File, "-packages/")
	if strings.HasPrefix(inPackage, "torch/") {
		return 0
	}
	if installed {
		f.File = inPackage
	}
	id, known := t.frameIDs[f]
	if !known && len(t.frames) < maxSites {
		id = uint32(len(t.frames))
		t.frames, t.own, t.frameIDs[f] = append(t.frames, f), append(t.own, !installed && !strings.Contains(f.File, "/lib/python")), id
	}
	return id
}

// outward is a site after one more frame of its stack, which begins innermost.
func (t *stackTable) outward(k siteKey, frame uint32) siteKey {
	k.at = cmp.Or(k.at, frame)
	if t.own[frame] {
		k.from = cmp.Or(k.from, frame)
	}
	return k
}

// site is the number of a site.
func (t *stackTable) site(k siteKey) uint32 {
	id, known := t.siteIDs[k]
	if !known && k.at != 0 && len(t.sites) < maxSites {
		id = uint32(len(t.sites))
		t.sites, t.siteIDs[k] = append(t.sites, &Site{At: t.frames[k.at], From: t.frames[k.from]}), id
	}
	return id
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
		r.site = m.stacks.site(c.site)
		m.resolve(c.memo, siteRef, r.site)
	case v.kind == siteRef:
		r.site = uint32(v.n)
	}
}

// resolve says what an entry of the memo has come to: a pickle keeps a dict or a
// list there while it is still empty. memo counts from 1; 0 is no entry.
func (m *machine) resolve(memo uint32, k kind, id uint32) {
	if memo > 0 {
		m.memo[memo-1] = uint32(k)<<28 | id
	}
}
