package snapshot

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
)

// batch is how many things are added to a list at once, as picklers do: PyTorch's
// viewer takes no more than some ten thousand.
const batch = 1000

// Write writes a snapshot that PyTorch's own viewer opens: its page as well as
// torch.cuda._memory_viz.
func Write(w io.Writer, s *Snapshot) error {
	p := &pickler{w: bufio.NewWriterSize(w, inputBuffer), memo: map[any]uint32{}}
	p.bytes(opProto, 4)
	histories := 0
	for i := range s.Devices {
		histories = max(histories, s.Devices[i].Index+1)
	}
	if histories > maxDevices {
		return fmt.Errorf("write snapshot: device number %d is above the limit of %d", histories-1, maxDevices-1)
	}
	p.bytes(opDict, opMark)
	p.text(words[wordSegments])
	p.bytes(opList)
	for i := range s.Devices {
		d := &s.Devices[i]
		p.list(len(d.Segments), func(k int) { p.segment(d.Index, &d.Segments[k]) })
	}
	p.text(words[wordTraces])
	p.bytes(opList)
	p.list(histories, func(i int) {
		p.bytes(opList)
		if at := slices.IndexFunc(s.Devices, func(d Device) bool { return d.Index == i }); at >= 0 {
			d := &s.Devices[at]
			p.list(len(d.Events), func(k int) { p.event(d, k) })
		}
	})
	p.text(words[wordSettings])
	p.settings(s.Settings)
	p.text("external_annotations")
	p.bytes(opList, opSetItems, opStop)
	if err := errors.Join(p.err, p.w.Flush()); err != nil {
		return fmt.Errorf("write snapshot: %w", err)
	}
	return nil
}

// pickler writes values; the first error stays.
type pickler struct {
	w    *bufio.Writer
	memo map[any]uint32 // texts and frames that were written, by their number
	err  error
}

func (p *pickler) bytes(b ...byte) {
	if _, err := p.w.Write(b); err != nil && p.err == nil {
		p.err = err
	}
}

// list adds n things to the list on top, which add puts there one by one.
func (p *pickler) list(n int, add func(int)) {
	for i := range n {
		if i%batch == 0 {
			p.bytes(opMark)
		}
		add(i)
		if i%batch == batch-1 || i == n-1 {
			p.bytes(opAppends)
		}
	}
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

// frames writes the key "frames" and a stack. Each event gets a list of its own, as in
// PyTorch's files, since readers may change it.
func (p *pickler) frames(site *Site) {
	p.text(words[wordFrames])
	p.bytes(opList)
	frames := site.Frames()
	p.list(len(frames), func(i int) {
		f := frames[i]
		if p.recall(f) {
			return
		}
		p.bytes(opDict)
		p.remember(f)
		p.bytes(opMark)
		for _, text := range []string{words[wordFunction], f.Function, words[wordFile], f.File} {
			p.text(text)
		}
		p.named(wordLine, f.Line)
		p.bytes(opSetItems)
	})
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

func (p *pickler) truth(b bool) {
	if b {
		p.bytes(opTrue)
	} else {
		p.bytes(opFalse)
	}
}

func (p *pickler) named(key word, n int64) {
	p.text(words[key])
	p.number(n)
}

func (p *pickler) pool(key word, id allocator.PoolID) {
	graph, user := id.Pair()
	p.named(key, graph)
	p.number(user)
	p.bytes(opTuple2)
}

func (p *pickler) event(d *Device, i int) {
	e := &d.Events[i]
	p.bytes(opDict, opMark)
	p.text(words[wordAction])
	p.text(e.Action.String())
	if e.Action == allocator.OOM {
		p.named(wordFree, int64(e.Addr))
	} else {
		p.named(wordAddr, int64(e.Addr))
	}
	p.named(wordSize, e.Size)
	p.named(wordStream, e.Stream)
	p.named(wordTime, e.TimeUS)
	if e.Pool != 0 {
		p.pool(wordEventPool, e.Pool)
	}
	if i < len(d.Sites) && d.Sites[i] != nil {
		p.frames(d.Sites[i])
	} else if len(d.Sites) > 0 {
		p.frames(nil)
	}
	p.bytes(opSetItems)
}

func (p *pickler) segment(device int, s *Segment) {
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
	p.bytes(opDict, opMark)
	p.named(wordDevice, int64(device))
	p.named(wordAddress, int64(s.Addr))
	p.named(wordTotal, s.Size)
	for _, sum := range []struct {
		name string
		n    int64
	}{{"allocated_size", allocated}, {"active_size", active}, {words[wordRequested], requested}} {
		p.text(sum.name)
		p.number(sum.n)
	}
	p.named(wordStream, s.Stream)
	p.text(words[wordType])
	if s.Small {
		p.text(words[wordSmall])
	} else {
		p.text(words[wordLarge])
	}
	p.pool(wordPool, s.Pool)
	p.text(words[wordExpandable])
	p.truth(s.Expandable)
	p.text("frames")
	p.bytes(opList)
	p.text(words[wordBlocks])
	p.bytes(opList)
	p.list(len(s.Blocks), func(i int) { p.block(&s.Blocks[i]) })
	p.bytes(opSetItems)
}

func (p *pickler) block(b *Block) {
	p.bytes(opDict, opMark)
	p.named(wordAddress, int64(b.Addr))
	p.named(wordSize, b.Size)
	p.named(wordRequested, b.Requested)
	p.text(words[wordState])
	p.text(words[map[State]word{Free: wordInactive, Used: wordActive, Pending: wordPending}[b.State]])
	p.frames(b.Site)
	p.bytes(opSetItems)
}

// settings writes settings as the types that they had: the variable is text, and
// so is whatever is no JSON.
func (p *pickler) settings(settings map[string]string) {
	p.bytes(opDict)
	if len(settings) == 0 {
		return
	}
	p.bytes(opMark)
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		p.text(name)
		var v any
		if name == allocator.EnvConf || json.Unmarshal([]byte(settings[name]), &v) != nil {
			v = settings[name]
		}
		p.value(v, settings[name])
	}
	p.bytes(opSetItems)
}

func (p *pickler) value(v any, whole string) {
	switch v := v.(type) {
	case bool:
		p.truth(v)
	case float64:
		if v == math.Trunc(v) && math.Abs(v) < 1<<53 {
			p.number(int64(v))
		} else {
			p.bytes(append([]byte{opFloat}, binary.BigEndian.AppendUint64(nil, math.Float64bits(v))...)...)
		}
	case map[string]any:
		p.bytes(opDict)
		if len(v) == 0 {
			return
		}
		p.bytes(opMark)
		for _, name := range slices.Sorted(maps.Keys(v)) {
			p.text(name)
			p.value(v[name], fmt.Sprint(v[name]))
		}
		p.bytes(opSetItems)
	default:
		p.text(whole)
	}
}
