package snapshot

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// record is what a dict has come to: an event, a segment, a block, or the whole.
// has tells which of the words were keys.
type record struct {
	has       uint32
	state     word // of a block or a segment
	event     allocator.Event
	free      uint64  // the device's, of an out-of-memory
	segment   Segment // its address is a block's too
	requested int64
	stackPart
	segments *collection
	traces   *collection
	settings map[string]string
	plain    map[string]string // the pairs of a dict of texts and numbers
}

func (r *record) holds(w word) bool { return r.has&(1<<w) != 0 }

// collection is what a list has come to.
type collection struct {
	events   []allocator.Event
	numbers  [2]int64 // the last two
	segments []Segment
	blocks   []Block
	sites    []*Site  // see Device
	lists    []Device // only their histories
	site     uint32   // of a list of frames
	memo     uint32   // see resolve
	others   int      // things that are none of these
}

// isConvolution is whether a file of a stack is that of PyTorch's convolutions.
func isConvolution(path string) bool { return strings.HasSuffix(path, "torch/nn/modules/conv.py") }

// fill adds the pairs on top of the stack, or only the last one, to the dict
// below them.
func (m *machine) fill(all bool) error {
	at, ok := m.operands(all, 2)
	if !ok || at == 0 || (len(m.stack)-at)%2 != 0 || m.stack[at-1].kind != dict {
		return errShort
	}
	r := &m.records[m.stack[at-1].n]
	for i := at; i < len(m.stack); i += 2 {
		key, v := &m.stack[i], &m.stack[i+1]
		if key.kind != text {
			return errors.New("a dict key is not a string")
		}
		if key.word == otherWord || key.word == wordConf {
			if err := m.keep(r, key, v); err != nil {
				return err
			}
			continue
		}
		if err := m.set(r, key.word, v); err != nil {
			return fmt.Errorf("%s: %w", words[key.word], err)
		}
		if key.word < 32 {
			r.has |= 1 << key.word
		}
	}
	if r.holds(wordFile) { // at once: a recursive stack refers to a frame before its list is complete
		r.frameID = m.stacks.frame(r.frame)
		m.resolve(r.memo, frameRef, r.frameID)
	}
	m.drop(at)
	return nil
}

// maxPlain is the most pairs that are kept of one dict of settings.
const maxPlain = 64

// keep notes a pair that may be a setting: a scalar, or a dict of numbers.
func (m *machine) keep(r *record, key, v *value) error {
	name := key.text
	if key.word == wordConf {
		name = allocator.EnvConf
	}
	if r.has != 0 || len(r.plain) == maxPlain || name == "" || len(m.records) > settingsDepth {
		return nil // a dict with other keys, or one of a stack, of which there are many
	}
	shown := ""
	switch v.kind {
	case number:
		shown = strconv.FormatInt(v.n, 10)
	case truth:
		shown = strconv.FormatBool(v.n != 0)
	case fraction:
		shown = strconv.FormatFloat(math.Float64frombits(uint64(v.n)), 'g', -1, 64)
	case text:
		if shown = v.text; v.word != otherWord {
			shown = words[v.word]
		}
	case dict:
		inner := map[string]json.RawMessage{}
		for name, value := range m.records[v.n].plain {
			if !strings.HasPrefix(value, "{") && json.Valid([]byte(value)) {
				inner[name] = json.RawMessage(value)
			}
		}
		object, err := json.Marshal(inner)
		if err != nil {
			return fmt.Errorf("a setting: %w", err)
		}
		shown = string(object)
	default:
		return nil
	}
	if r.plain == nil {
		r.plain = map[string]string{}
	}
	r.plain[name] = shown
	return nil
}

var errNumber = errors.New("not a number")

// set notes what a key of a snapshot says.
func (m *machine) set(r *record, key word, v *value) error {
	switch key {
	case wordAction:
		if v.word == wordAnnotate { // see allocator.ParseAction
			r.event.Action = allocator.Snapshot
			return nil
		}
		if v.kind != text || v.word < wordFirstAction {
			return fmt.Errorf("%.40q is unknown to this version", v.text)
		}
		r.event.Action = allocator.Alloc + allocator.Action(v.word-wordFirstAction)
	case wordFrames, wordHistory, wordFile, wordLine, wordFunction:
		m.setStack(r, key, v)
	case wordState, wordType:
		r.state = v.word
	case wordPool, wordEventPool:
		if v.kind == list {
			v = m.listAsPair(v)
		}
		if v.kind != pair {
			return errors.New("not a pair of numbers")
		}
		r.segment.Pool = allocator.PoolOf(v.n, v.m)
		r.event.Pool = r.segment.Pool
	case wordExpandable:
		r.segment.Expandable = v.n != 0
	case wordSettings:
		if v.kind == dict {
			r.settings = m.records[v.n].plain
		}
	case wordBlocks, wordSegments, wordTraces:
		if v.kind != list {
			return errors.New("not a list")
		}
		c := m.collections[v.n]
		switch key {
		case wordBlocks:
			r.segment.Blocks = c.blocks
		case wordSegments:
			r.segments = &c
		default:
			r.traces = &c
		}
	default:
		return r.setNumber(key, v)
	}
	return nil
}

func (r *record) setNumber(key word, v *value) error {
	if v.kind != number {
		if key == wordSize || key == wordAddr || key == wordAddress || key == wordTotal {
			return errNumber
		}
		return nil
	}
	switch key {
	case wordAddr:
		r.event.Addr = uint64(v.n)
	case wordAddress:
		r.segment.Addr = uint64(v.n)
	case wordSize:
		r.event.Size = v.n
	case wordStream:
		r.event.Stream = v.n
	case wordTime:
		r.event.TimeUS = v.n
	case wordFree:
		r.free = uint64(v.n)
	case wordRequested:
		r.requested = v.n
	case wordTotal:
		r.segment.Size = v.n
	case wordDevice:
		r.segment.Device = int(v.n)
	}
	return nil
}

// listAsPair reads a pool id that is a list, as in a snapshot that went through JSON.
func (m *machine) listAsPair(v *value) *value {
	c := &m.collections[v.n]
	if c.others != 2 {
		return v
	}
	a, b := c.numbers[0], c.numbers[1]
	if (a == 0 || b == 0) && uint64(a|b) < 1<<27 { // as remember keeps a tuple
		m.resolve(c.memo, pair, uint32((a|b)<<1|min(b, 1)))
	}
	return &value{kind: pair, n: a, m: b}
}

// gather adds the values on top of the stack, or only the last one, to the list
// below them.
func (m *machine) gather(all bool) error {
	at, ok := m.operands(all, 1)
	if !ok || at == 0 || m.stack[at-1].kind != list {
		return errShort
	}
	c := &m.collections[m.stack[at-1].n]
	for _, v := range m.stack[at:] {
		switch v.kind {
		case number:
			c.numbers = [2]int64{c.numbers[1], v.n}
			c.others++
		case list:
			if len(c.lists) == maxDevices {
				return fmt.Errorf("it has more than %d devices", maxDevices)
			}
			c.lists = append(c.lists, Device{Events: m.collections[v.n].events, Sites: m.collections[v.n].sites})
			c.others += m.collections[v.n].others
		case frameRef:
			m.stacks.push(uint32(v.n))
			c.others++
		case dict:
			if err := m.add(c, &m.records[v.n]); err != nil {
				return err
			}
		default:
			c.others++
		}
	}
	m.endFrames(c)
	m.drop(at)
	return nil
}

// add files a dict of a list by what it says.
func (m *machine) add(c *collection, r *record) error {
	if r.holds(wordAction) || r.holds(wordTotal) || r.holds(wordState) {
		if m.found++; m.crowded(m.found, eventBytes) || m.crowded(len(c.segments), segmentBytes) {
			return errCrowded
		}
	}
	switch {
	case r.holds(wordAction):
		if m.events++; m.events > MaxEvents {
			return errManyEvents
		}
		e := r.event
		if e.Size < 0 {
			return fmt.Errorf("event %d: size %d is negative", len(c.events), e.Size)
		}
		if r.holds(wordFree) {
			e.Addr = r.free
		}
		if r.site != 0 && (e.Action == allocator.Alloc || e.Action == allocator.OOM) {
			c.sites = append(c.sites, make([]*Site, len(c.events)-len(c.sites))...)
			c.sites = append(c.sites, m.stacks.sites[r.site])
		}
		c.events = append(c.events, e)
	case r.holds(wordFile):
		m.stacks.push(r.frameID)
		c.others++
	case r.holds(wordTotal):
		s := r.segment
		s.Stream, s.Small = r.event.Stream, r.state == wordSmall
		if err := s.check(); err != nil {
			return fmt.Errorf("segment %d: %w", len(c.segments), err)
		}
		c.segments = append(c.segments, s)
	case r.holds(wordState):
		b := Block{Addr: r.segment.Addr, Size: r.event.Size, Requested: r.requested, State: Free, Site: m.stacks.sites[r.site]}
		switch r.state {
		case wordActive:
			b.State = Used
		case wordPending:
			b.State = Pending
		}
		c.blocks = append(c.blocks, b)
	case r.holds(wordFrames) && c.others == 0: // before torch 2.1, the newest entry of a block's history
		c.site = r.site
		c.others++
	default:
		c.others++
	}
	return nil
}
