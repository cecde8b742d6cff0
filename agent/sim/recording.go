package sim

import (
	"bytes"
	"embed"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"sync"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

//go:embed traces/*.parquet
var traces embed.FS

// loadEvents is how many events of every recording belong to loading the
// weights: the model is built in the same order each time, and after this event
// the allocator holds exactly the recorded loaded_allocated_bytes.
const loadEvents = 4937

// recording is one uncapped run of the real ESMFold.
type recording struct {
	events []allocator.Event
	meta   trace.Meta
	// outside is what the process held beside the allocator at its peak.
	outside proto.Bytes
	// loaded is how many events belong to loading the weights.
	loaded int
	// compiled, if set, returns the program of events.
	compiled func() (*allocator.Program, error)
}

func traceName(seqLen, batch, chunk int) string {
	name := fmt.Sprintf("L%d_B%d", seqLen, batch)
	if chunk > 0 {
		name += fmt.Sprintf("_c%d", chunk)
	}
	return name
}

// Recorded lists the cells that have a recording, as "L384 B1" or "L512 B1 c64".
func Recorded() []string {
	names, _ := fs.Glob(traces, "traces/*.parquet") // only a malformed pattern fails
	for i, name := range names {
		names[i] = strings.ReplaceAll(strings.TrimSuffix(path.Base(name), ".parquet"), "_", " ")
	}
	return names
}

// runOf is the run of a cell: its recording, or else what the programs of the
// recordings make of it.
func runOf(seqLen, batch, chunk int) (r recording, found bool, err error) {
	if r, found, err = load(seqLen, batch, chunk); found || err != nil {
		return r, found, err
	}
	return fromProgram(seqLen, batch, chunk)
}

// recordings has the embedded recordings by name. Each is decoded when it is first used.
var recordings = sync.OnceValue(func() map[string]func() (recording, error) {
	all := map[string]func() (recording, error){}
	for _, cell := range Recorded() {
		name := strings.ReplaceAll(cell, " ", "_")
		all[name] = sync.OnceValues(func() (recording, error) { return decode("traces/" + name + ".parquet") })
	}
	return all
})

// load returns the recording of a cell, which must not be changed; found is false when there is none.
func load(seqLen, batch, chunk int) (r recording, found bool, err error) {
	read, found := recordings()[traceName(seqLen, batch, chunk)]
	if found {
		r, err = read()
	}
	return r, found, err
}

func decode(name string) (recording, error) {
	file, err := traces.ReadFile(name)
	if err != nil {
		return recording{}, err
	}
	events, meta, err := trace.Decode(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		return recording{}, fmt.Errorf("read recording %s: %w", name, err)
	}
	outside, known := meta.OutsideAllocator()
	if !known || len(events) <= loadEvents {
		return recording{}, fmt.Errorf("recording %s is incomplete: %d events, process peak %v", name, len(events), meta.ProcessPeak)
	}
	compiled := sync.OnceValues(func() (*allocator.Program, error) { return allocator.Compile(events) })
	return recording{events: events, meta: meta, outside: outside, compiled: compiled}, nil
}

// compile returns the program of the events.
func (r *recording) compile() (*allocator.Program, error) {
	if r.compiled != nil {
		return r.compiled()
	}
	return allocator.Compile(r.events)
}

// loadMeta reads a recording's metadata without its events. A cell that has no recording gets the zero value.
func loadMeta(seqLen, batch, chunk int) (trace.Meta, error) {
	name := "traces/" + traceName(seqLen, batch, chunk) + ".parquet"
	file, err := traces.ReadFile(name)
	if err != nil {
		return trace.Meta{}, nil
	}
	meta, _, err := trace.DecodeMeta(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		return trace.Meta{}, fmt.Errorf("read recording %s: %w", name, err)
	}
	return meta, nil
}
