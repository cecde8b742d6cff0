package gpu

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

// Card is one GPU, held open. Its methods may be called from several goroutines
// (NVML is thread-safe).
type Card struct {
	lib    *nvml
	handle uintptr
	isWSL  bool
}

const (
	// openWithin is how long the driver may take to start and to say what the card
	// is: one that keeps nothing between uses takes many seconds.
	openWithin = time.Minute
	// closeWithin is the same for the end, which nobody needs to wait for.
	closeWithin = 5 * time.Second
)

// wslDevice is how WSL2 reaches the GPUs of its Windows host.
const wslDevice = "/dev/dxg"

// Open finds a card: by UUID ("GPU-..."), by index ("0", "1"), or, when which is empty, the first one that
// CUDA_VISIBLE_DEVICES allows; and says what it is. It returns ErrNoDriver without a driver, and a sentence
// that says what to do when there is no such card, or when the driver hangs.
func Open(which string) (*Card, probe.Identity, error) { return open(load, which) }

// List returns the names for Open of this machine's cards, or of those that CUDA_VISIBLE_DEVICES allows if it is set.
// With an error about an entry of that variable, it still returns the cards before that entry.
func List() ([]string, error) {
	var names []string
	var err error
	if !endsWithin(openWithin, func() { names, err = listCards() }) {
		return nil, probe.Silent(openWithin)
	}
	return names, err
}

func listCards() ([]string, error) {
	lib, err := load()
	if err != nil {
		return nil, err
	}
	if s := lib.initV2(); s != statusOK {
		return nil, fmt.Errorf("start NVML: %s", s.explain())
	}
	defer lib.shutdown()
	return (&Card{lib: lib}).list()
}

// open gives up on a driver that hangs: a call into one cannot be interrupted, and
// keeps its thread.
func open(load func() (*nvml, error), which string) (*Card, probe.Identity, error) {
	var card *Card
	var id probe.Identity
	var err error
	if !endsWithin(openWithin, func() { card, id, err = start(load, which) }) {
		return nil, probe.Identity{}, probe.Silent(openWithin)
	}
	return card, id, err
}

// endsWithin reports whether a call ended in time. If not, it is left running.
func endsWithin(limit time.Duration, call func()) bool {
	done := make(chan struct{})
	go func() {
		call()
		close(done)
	}()
	select {
	case <-done:
		return true
	case <-time.After(limit):
		return false
	}
}

func start(load func() (*nvml, error), which string) (*Card, probe.Identity, error) {
	lib, err := load()
	if err != nil {
		return nil, probe.Identity{}, err
	}
	if s := lib.initV2(); s != statusOK {
		return nil, probe.Identity{}, fmt.Errorf("start NVML: %s", s.explain())
	}
	_, err = os.Stat(wslDevice)
	c := &Card{lib: lib, isWSL: err == nil}
	var id probe.Identity
	if err = c.choose(which); err == nil && c.isSplit() {
		err = errMIG
	}
	if err == nil {
		id, err = c.Identify()
	}
	if err != nil {
		lib.shutdown()
		return nil, probe.Identity{}, err
	}
	return c, id, nil
}

// Close ends the use of NVML; of one that hangs, for a few seconds.
func (c *Card) Close() { endsWithin(closeWithin, func() { c.lib.shutdown() }) }

// Identify reads model, driver, UUID and total memory, anew at each call. It fails once
// the driver's libraries have been replaced: NVML goes on answering this process, but new ones cannot start CUDA.
func (c *Card) Identify() (probe.Identity, error) {
	var id probe.Identity
	if _, err := os.Stat(c.lib.path); c.lib.path != "" && errors.Is(err, fs.ErrNotExist) {
		return id, fmt.Errorf("the driver was upgraded or removed (%s is gone): reboot this machine", c.lib.path)
	}
	for _, field := range []struct {
		what string
		to   *string
		get  func(*byte, uint32) status
	}{
		{"name", &id.GPU, func(b *byte, n uint32) status { return c.lib.name(c.handle, b, n) }},
		{"UUID", &id.UUID, func(b *byte, n uint32) status { return c.lib.uuid(c.handle, b, n) }},
		{"driver version", &id.Driver, c.lib.driver},
	} {
		text := make([]byte, 96)
		if s := field.get(&text[0], uint32(len(text))); s != statusOK {
			return id, fmt.Errorf("read the card's %s: %s", field.what, s.explain())
		}
		text, _, _ = bytes.Cut(text, []byte{0})
		*field.to = strings.ToValidUTF8(string(text), "?")
		if isNoValue(*field.to) {
			return id, fmt.Errorf("the driver gives no %s for this card (%q): check nvidia-smi", field.what, *field.to)
		}
	}
	m, err := c.readMemory()
	id.Total = m.Total
	return id, err
}

// isNoValue tells the words that drivers write where they have no value.
func isNoValue(text string) bool {
	text = strings.ToLower(strings.Trim(text, " []"))
	return slices.Contains([]string{"", "n/a", "err!", "not supported", "unknown error", "insufficient permissions", "gpu is lost", "gpu requires reset"}, text)
}

// readMemory refuses numbers that no card has: 0, and NVML's marks for unknown.
func (c *Card) readMemory() (probe.Sample, error) {
	const most = 1 << 50 // 1 PiB
	var m memoryInfo
	if s := c.lib.memory(c.handle, &m); s != statusOK {
		return probe.Sample{}, fmt.Errorf("read the card's memory: %s", s.explain())
	}
	if m.total == 0 || m.total > most || m.free > m.total || m.used > m.total {
		return probe.Sample{}, fmt.Errorf("the driver gives no memory for this card (%d bytes, %d free, %d used): check nvidia-smi", m.total, m.free, m.used)
	}
	return probe.Sample{Total: proto.Bytes(m.total), Free: proto.Bytes(m.free), Used: proto.Bytes(m.used)}, nil
}

// unknownReserve stands for the driver's part where it does not tell. No known card's is larger.
const unknownReserve = 1536 * proto.MiB

// readReserved returns the part of the used memory that driver and firmware keep.
func (c *Card) readReserved() proto.Bytes {
	m := memoryInfoV2{version: memoryVersion2}
	if c.lib.memoryV2 == nil || c.lib.memoryV2(c.handle, &m) != statusOK || m.reserved > m.total {
		return unknownReserve
	}
	return proto.Bytes(m.reserved)
}

// Utilization returns the percentage of about the last second in which a kernel ran, or 0 if
// the driver does not tell.
func (c *Card) Utilization() int {
	percent, _ := c.readUtilization()
	return percent
}

func (c *Card) readUtilization() (percent int, known bool) {
	var u utilizationInfo
	if c.lib.utilization == nil || c.lib.utilization(c.handle, &u) != statusOK || u.gpu > 100 {
		return 0, false
	}
	return int(u.gpu), true
}

// maxDesktopProgram is the most that a desktop's program may hold if it also computes.
// GNOME's remote desktop has been reported with 504 MiB.
const maxDesktopProgram = proto.GiB

// Sample reads the memory in use and the processes that hold it. If only the processes cannot
// be read, it returns the memory with the error.
func (c *Card) Sample() (probe.Sample, error) {
	out, err := c.readMemory()
	if err != nil {
		return out, err
	}
	out.WSL = c.isWSL
	out.Reserved = min(c.readReserved(), out.Used)
	out.Processes, err = c.listProcesses(c.lib.computeProc)
	if err != nil || c.lib.graphicsProc == nil {
		return out, err
	}
	drawing, _ := c.listProcesses(c.lib.graphicsProc) // cards without graphics may refuse it
	for _, p := range drawing {
		i := slices.IndexFunc(out.Processes, func(o probe.Process) bool { return o.PID == p.PID })
		if i < 0 {
			p.Graphics = true
			out.Processes = append(out.Processes, p)
		} else if p.Used != nil && max(*p.Used, out.Processes[i].Held()) <= maxDesktopProgram {
			// It also computes, so only the utilization can tell it from a small job.
			_, out.Processes[i].Graphics = c.readUtilization()
		}
	}
	return out, nil
}

// listProcesses reads one of NVML's lists.
func (c *Card) listProcesses(list processList) (out []probe.Process, err error) {
	size := 3
	if c.lib.longProcessInfo {
		size = 4
	}
	for n := uint32(64); ; n += 16 {
		words := make([]uint64, int(n)*size)
		s := list(c.handle, &n, &words[0])
		if s == statusInsufficientSize { // n is now the number of processes, and more may come
			continue
		}
		if s != statusOK {
			return out, fmt.Errorf("list the card's processes: %s", s.explain())
		}
		for info := range slices.Chunk(words[:int(n)*size], size) {
			seen := probe.Process{PID: int(uint32(info[0]))}
			if used := info[1]; used != usedUnknown {
				seen.Used = new(proto.Bytes(used))
			}
			out = append(out, seen)
		}
		return out, nil
	}
}
