package snapshot

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// batch is how many things are added to a list at once, as picklers do: PyTorch's
// viewer takes no more than some ten thousand.
const batch = 1000

// Write writes a snapshot that PyTorch's own viewer opens: its page as well as
// torch.cuda._memory_viz.
func Write(w io.Writer, s *Snapshot) error {
	var histories []*Device
	var segments []Segment
	for i, d := range s.Devices {
		if d.Index < 0 || d.Index >= maxDevices {
			return fmt.Errorf("write snapshot: device number %d is not between 0 and %d", d.Index, maxDevices-1)
		}
		for len(histories) <= d.Index {
			histories = append(histories, &Device{})
		}
		histories[d.Index] = &s.Devices[i]
		for _, segment := range d.Segments {
			segment.Device = d.Index
			segments = append(segments, segment)
		}
	}
	p := &pickler{w: bufio.NewWriterSize(w, inputBuffer), memo: map[any]uint32{}}
	p.bytes(opProto, 4)
	p.dict(
		wordSegments, items{len(segments), func(i int) { p.segment(&segments[i]) }},
		wordTraces, items{len(histories), func(i int) { p.value(items{len(histories[i].Events), func(k int) { p.event(histories[i], k) }}) }},
		wordSettings, typedSettings(s.Settings),
		"external_annotations", items{})
	p.bytes(opStop)
	if err := p.w.Flush(); err != nil {
		return fmt.Errorf("write snapshot: %w", err)
	}
	return nil
}

// pickler writes values; the first error stays in w.
type pickler struct {
	w    *bufio.Writer
	memo map[any]uint32 // texts and frames that were written, by their number
}

func (p *pickler) bytes(b ...byte) {
	p.w.Write(append(p.w.AvailableBuffer(), b...)) //nolint:errcheck // Flush tells
}

// items is a list of n things, which add writes one by one.
type items struct {
	n   int
	add func(int)
}

func (p *pickler) list(l items) {
	p.bytes(opList)
	for i := range l.n {
		if i%batch == 0 {
			p.bytes(opMark)
		}
		l.add(i)
		if i%batch == batch-1 || i == l.n-1 {
			p.bytes(opAppends)
		}
	}
}

// dict writes a dict of keys and values in turn.
func (p *pickler) dict(pairs ...any) {
	p.bytes(opDict)
	p.fill(pairs...)
}

// fill adds keys and values to the dict on top.
func (p *pickler) fill(pairs ...any) {
	if len(pairs) == 0 {
		return
	}
	p.bytes(opMark)
	for _, v := range pairs {
		p.value(v)
	}
	p.bytes(opSetItems)
}

// recall refers to a value that was written before, and reports whether it was.
func (p *pickler) recall(key any) bool {
	at, ok := p.memo[key]
	if ok && at < 256 {
		p.bytes(opGet, byte(at))
	} else if ok {
		p.bytes(binary.LittleEndian.AppendUint32([]byte{opLongGet}, at)...)
	}
	return ok
}

func (p *pickler) remember(key any) {
	p.bytes(opMemoize)
	p.memo[key] = uint32(len(p.memo))
}

// text writes a text, or where it stands already.
func (p *pickler) text(s string) {
	if p.recall(s) {
		return
	}
	p.bytes(append([]byte{opText}, binary.LittleEndian.AppendUint32(nil, uint32(len(s)))...)...)
	p.bytes([]byte(s)...)
	p.remember(s)
}

// frame writes a frame of a stack, or where it stands already.
func (p *pickler) frame(f Frame) {
	if !p.recall(f) {
		p.bytes(opDict)
		p.remember(f)
		p.fill(wordFunction, f.Function, wordFile, f.File, wordLine, f.Line)
	}
}

func (p *pickler) number(n int64) {
	switch {
	case n >= 0 && n < 1<<8:
		p.bytes(opInt1, byte(n))
	case n >= math.MinInt32 && n <= math.MaxInt32:
		p.bytes(append([]byte{opInt4}, binary.LittleEndian.AppendUint32(nil, uint32(n))...)...)
	default:
		p.bytes(append([]byte{opLong, 8}, binary.LittleEndian.AppendUint64(nil, uint64(n))...)...)
	}
}

func (p *pickler) event(d *Device, i int) {
	e, place := &d.Events[i], wordAddr
	if e.Action == allocator.OOM {
		place = wordFree
	}
	pairs := append(make([]any, 0, 14), wordAction, e.Action.String(), place, int64(e.Addr), wordSize, e.Size, wordStream, e.Stream, wordTime, e.TimeUS)
	if e.Pool != 0 {
		pairs = append(pairs, wordEventPool, e.Pool)
	}
	if i < len(d.Sites) {
		pairs = append(pairs, wordFrames, d.Sites[i])
	} else if len(d.Sites) > 0 {
		pairs = append(pairs, wordFrames, items{})
	}
	p.dict(pairs...)
}

func (p *pickler) segment(s *Segment) {
	var allocated, active, requested int64
	for _, b := range s.Blocks {
		if b.State == Free {
			continue
		}
		active, requested = active+b.Size, requested+b.Requested
		if b.State == Used {
			allocated += b.Size
		}
	}
	kind := wordLarge
	if s.Small {
		kind = wordSmall
	}
	block := func(i int) {
		b := &s.Blocks[i]
		state := map[State]word{Free: wordInactive, Used: wordActive, Pending: wordPending}[b.State]
		p.dict(wordAddress, int64(b.Addr), wordSize, b.Size, wordRequested, b.Requested, wordState, state, wordFrames, b.Site)
	}
	p.dict(wordDevice, int64(s.Device), wordAddress, int64(s.Addr), wordTotal, s.Size,
		"allocated_size", allocated, "active_size", active, wordRequested, requested,
		wordStream, s.Stream, wordType, kind, wordPool, s.Pool, wordExpandable, s.Expandable,
		wordFrames, items{}, wordBlocks, items{len(s.Blocks), block})
}

// typedSettings gives settings the types that they had: the variable is text, and
// so is whatever is no JSON number, boolean or object.
func typedSettings(settings map[string]string) map[string]any {
	typed := map[string]any{}
	for name, text := range settings {
		var v any
		if name != allocator.EnvConf {
			json.Unmarshal([]byte(text), &v) //nolint:errcheck // v stays nil
		}
		switch v.(type) {
		case bool, float64, map[string]any:
			typed[name] = v
		default:
			typed[name] = text
		}
	}
	return typed
}

func (p *pickler) value(v any) {
	switch v := v.(type) {
	case word:
		p.text(words[v])
	case string:
		p.text(v)
	case int64:
		p.number(v)
	case bool:
		p.bytes(map[bool]byte{true: opTrue, false: opFalse}[v])
	case float64:
		if v == math.Trunc(v) && math.Abs(v) < 1<<53 {
			p.number(int64(v))
		} else {
			p.bytes(binary.BigEndian.AppendUint64([]byte{opFloat}, math.Float64bits(v))...)
		}
	case allocator.PoolID:
		graph, user := v.Pair()
		p.number(graph)
		p.number(user)
		p.bytes(opTuple2)
	case items:
		p.list(v)
	case *Site: // each event gets a list of its own, as in PyTorch's files, since readers may change it
		frames := v.Frames()
		p.list(items{len(frames), func(i int) { p.frame(frames[i]) }})
	case map[string]any:
		var pairs []any
		for _, name := range slices.Sorted(maps.Keys(v)) {
			pairs = append(pairs, name, v[name])
		}
		p.dict(pairs...)
	default:
		p.text(fmt.Sprint(v))
	}
}
