package snapshot

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

const (
	// MaxEvents is the most events of a snapshot, all devices together.
	MaxEvents = 1 << 23
	// MaxSize is the longest snapshot that is read, in bytes.
	MaxSize = 4 << 30
	// maxDevices is the most devices of a snapshot.
	maxDevices = 1 << 10
)

// Snapshot is a memory snapshot of one process.
type Snapshot struct {
	// Devices are those that did or hold anything, by number.
	Devices []Device
	// Settings are the allocator's, as PyTorch names them; values that are not text
	// are compact JSON.
	Settings map[string]string
	// Convolutions is whether a stack goes through PyTorch's convolutions, whose
	// workspaces follow the memory that is free.
	Convolutions bool
}

// Device is what a snapshot says of one device: its history, oldest first, and
// what the allocator holds at the end.
type Device struct {
	Index    int
	Events   []allocator.Event
	Segments []Segment
	// Sites are where each event asked for memory, nil for one without a line of Python.
	// They end with the last that is not nil.
	Sites []*Site
}

// Segment is memory that the allocator got from the driver: what one request got,
// or a contiguous run of mapped pages.
type Segment struct {
	Device int
	Addr   uint64
	Size   int64
	Stream int64
	// Pool is the private pool (of a CUDA graph, for example); 0 for none.
	Pool       allocator.PoolID
	Small      bool
	Expandable bool
	Blocks     []Block // by address, without gaps
}

// State is what became of a block.
type State uint8

// A block is free, used, or given back by the program and awaited by other streams.
const (
	Free State = iota
	Used
	Pending
)

// Block is a part of a segment.
type Block struct {
	Addr      uint64
	Size      int64
	Requested int64 // of a free block it means nothing
	State     State
	Site      *Site // where it was allocated, if the snapshot says
}

// Private is whether the segment belongs to a private pool.
func (s *Segment) Private() bool { return s.Pool != 0 }

// check holds the blocks against the segment. Snapshots before torch 2.1 do not
// say where they lie, only how long they are.
func (s *Segment) check() error {
	if s.Size <= 0 || s.Size >= 1<<57 || s.Addr >= 1<<57 {
		return errors.New("its address or size is invalid")
	}
	at := s.Addr
	for i := range s.Blocks {
		b := &s.Blocks[i]
		if b.Addr == 0 {
			b.Addr = at
		}
		if b.Addr != at || b.Size <= 0 || b.Size > s.Size {
			return fmt.Errorf("block %d does not follow the previous block", i)
		}
		if at += uint64(b.Size); at > s.Addr+uint64(s.Size) {
			return fmt.Errorf("block %d lies beyond its end", i)
		}
	}
	return nil
}

// ErrNoHistory is returned by Read for a snapshot without any event.
var ErrNoHistory = errors.New("the memory history was never switched on")

const dumpAdvice = `write one with torch.cuda.memory._dump_snapshot("run.pickle")`

// Read takes a snapshot apart. It runs nothing of it, does not panic, and takes
// memory in proportion to what it has read. Errors say what is wrong with it.
func Read(r io.Reader) (*Snapshot, error) { return ReadWithCopy(r, nil) }

// ReadWithCopy is Read for a file that can be read twice. It counts the events of a long
// snapshot in the copy first, and so refuses one with too many long before Read would.
func ReadWithCopy(r, copied io.Reader) (*Snapshot, error) {
	if file, ok := r.(interface{ Size() int64 }); ok && file.Size() > MaxSize {
		return nil, errLong
	}
	m := &machine{in: newInput(r, MaxSize), copied: copied, words: wordList(), stacks: NewStackTable()}
	top, err := m.run()
	if err != nil {
		return nil, err
	}
	s := &Snapshot{Convolutions: m.stacks.convolution}
	var traces, segments *collection
	switch top.kind {
	case dict:
		whole := &m.records[top.n]
		traces, segments, s.Settings = whole.traces, whole.segments, whole.settings
	case list: // torch.cuda.memory_snapshot()
		segments = &m.collections[top.n]
	}
	if traces == nil && (segments == nil || len(segments.segments) == 0) {
		return nil, errors.New("this pickle is not a PyTorch memory snapshot: it has no device_traces; " + dumpAdvice)
	}
	if traces != nil && len(traces.events) > 0 {
		return nil, errors.New("the snapshot is damaged: device_traces must hold one list of events for each device; " + dumpAdvice)
	}
	if traces == nil || !slices.ContainsFunc(traces.lists, func(d Device) bool { return len(d.Events) > 0 }) {
		return nil, fmt.Errorf("the snapshot has no events (device_traces is empty): %w", ErrNoHistory)
	}
	if traces.others > 0 {
		return nil, fmt.Errorf("%d events of the snapshot have no action", traces.others)
	}
	s.Devices = devices(traces, segments)
	return s, nil
}

// devices sorts histories and segments by device.
func devices(traces, segments *collection) []Device {
	found := map[int]*Device{}
	at := func(i int) *Device {
		if found[i] == nil {
			found[i] = &Device{Index: i}
		}
		return found[i]
	}
	for i, history := range traces.lists {
		if len(history.Events) > 0 {
			at(i).Events, at(i).Sites = history.Events, history.Sites
		}
	}
	if segments != nil {
		for _, s := range segments.segments {
			d := at(s.Device)
			d.Segments = append(d.Segments, s)
		}
	}
	out := make([]Device, 0, len(found))
	for _, i := range slices.Sorted(maps.Keys(found)) {
		found[i].restoreSkippedFrees()
		markPools(found[i].Events, found[i].Segments)
		out = append(out, *found[i])
	}
	return out
}

// markPools gives events the pools of the segments that they lead to.
func markPools(events []allocator.Event, segments []Segment) {
	var private []allocator.PrivateSegment
	for _, s := range segments {
		if s.Private() {
			private = append(private, allocator.PrivateSegment{Addr: s.Addr, Size: s.Size, Pool: s.Pool})
		}
	}
	allocator.MarkPools(events, private)
}

// Reserved is what the device's allocator held at the end, in bytes.
func (d *Device) Reserved() int64 {
	var sum int64
	for i := range d.Segments {
		sum += d.Segments[i].Size
	}
	return sum
}

// Held is what tensors held at the end, in bytes.
func (d *Device) Held() int64 {
	var sum int64
	for i := range d.Segments {
		for _, b := range d.Segments[i].Blocks {
			if b.State != Free {
				sum += b.Size
			}
		}
	}
	return sum
}

// Conf is the text of PYTORCH_CUDA_ALLOC_CONF that makes the settings of the
// snapshot. Where it has none, its other entries say what was in force.
func (s *Snapshot) Conf() string {
	const on, off = "expandable_segments:True", "expandable_segments:False"
	is := func(want string) func(string) bool {
		return func(option string) bool { return strings.Join(strings.Fields(option), "") == want }
	}
	conf, reported := s.Settings[allocator.EnvConf]
	options := strings.FieldsFunc(conf, func(r rune) bool { return r == ',' })
	// The option's own entry wins. The text is only the last that PyTorch parsed, which this option
	// outlives, and PyTorch ignores the option where it is not supported.
	switch strings.ToLower(s.Settings["expandable_segments"]) {
	case "false":
		options = slices.DeleteFunc(options, is(on))
	case "true":
		options = slices.DeleteFunc(options, is(off))
		if !slices.ContainsFunc(options, is(on)) {
			options = slices.Insert(options, 0, on)
		}
	}
	if reported {
		return strings.Join(options, ",")
	}
	if n, err := strconv.ParseInt(s.Settings["max_split_size"], 10, 64); err == nil && n > 0 && n < 1<<50 {
		options = append(options, fmt.Sprintf("max_split_size_mb:%d", n>>20))
	}
	if f, err := strconv.ParseFloat(s.Settings["garbage_collection_threshold"], 64); err == nil && f > 0 && f < 1 {
		options = append(options, fmt.Sprintf("garbage_collection_threshold:%g", f))
	}
	return strings.Join(options, ",")
}
