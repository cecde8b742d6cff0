package quotatest

import (
	"bytes"
	"os"
	"sync"

	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// recording is a trace file with all that is computed from it. Nothing in it is changed.
type recording struct {
	text    []byte
	digest  proto.Digest
	events  []allocator.Event
	meta    trace.Meta
	program *allocator.Program
	sweep   func() (allocator.SweepResult, error)
}

// The worlds of one test binary share these, because computing them is most of the cost of New.
var (
	loadedFiles cache.Cache[proto.Digest, *recording]
	models      cache.Cache[string, memoryModel] // by the digests of their recordings
	cacheLimit  = cache.Limit{Values: 32}
)

// memoryModel is a memory model in the form in which the fleet stores it.
type memoryModel struct {
	text    []byte
	domains []allocator.Domain
}

// load returns the recording of a length, batch and chunk size.
func (w *World) load(seqLen, batch, chunk int) *recording {
	w.Helper()
	text, err := os.ReadFile(w.file(seqLen, batch, chunk))
	w.check(err)
	digest := trace.DigestOf(text)
	loaded, err := loadedFiles.Load(digest, cacheLimit, func() (*recording, int, error) {
		events, meta, err := trace.Decode(bytes.NewReader(text), int64(len(text)))
		if err != nil {
			return nil, 0, err
		}
		program, err := allocator.Compile(events)
		sweep := sync.OnceValues(func() (allocator.SweepResult, error) { return program.Sweep(allocator.SweepOptions{}) })
		return &recording{text: text, digest: digest, events: events, meta: meta, program: program, sweep: sweep}, 0, err
	})
	w.check(err)
	return loaded
}
