package trace_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

// graphed is a Llama that an H200 captured into a CUDA graph, at 2 x 128 tokens.
func graphed(t *testing.T) *trace.Recording {
	rec, err := trace.Open("snapshot/testdata/graphed-128.pickle.gz", trace.MostUsed)
	if err != nil {
		t.Fatal(err)
	}
	return rec
}

func TestPoolsSurviveEveryForm(t *testing.T) {
	rec := graphed(t)
	if r, err := allocator.SelfCheck(rec.Events, allocator.Settings{}); err != nil || r.Mismatches > 0 {
		t.Fatalf("%+v, %v", r, err)
	}
	var file bytes.Buffer
	if err := rec.Encode(&file); err != nil {
		t.Fatal(err)
	}
	events, _, err := trace.Decode(bytes.NewReader(file.Bytes()), int64(file.Len()))
	if err != nil || !slices.Equal(events, rec.Events) {
		t.Fatalf("other events from Parquet: %v", err)
	}
	s, err := (&trace.Recording{Events: events}).Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	if !slices.EqualFunc(s.Devices[0].Segments, rec.Segments, func(a, b snapshot.Segment) bool { return a.Pool == b.Pool }) {
		t.Error("segments are in other pools")
	}
	s.Devices[0].Segments = nil // as of pools that are gone: the events' own pool_id has to tell
	file.Reset()
	if err := snapshot.Write(&file, s); err != nil {
		t.Fatal(err)
	}
	if s, err = snapshot.Read(&file); err != nil || !slices.Equal(s.Devices[0].Events, rec.Events) {
		t.Errorf("other events from a snapshot: %v", err)
	}
}

// TestGraphCellsOfH200 holds the rules of private pools to two cells that were bisected
// on an H200. Their traces were not kept, so the requests of the recorded length are
// scaled by the shapes of their tensors.
func TestGraphCellsOfH200(t *testing.T) {
	for _, c := range []struct{ length, boundary, reserved int64 }{{512, 1704, 1704}, {1024, 1922, 1988}} {
		var events []allocator.Event
		p, err := allocator.Compile(scaledLlama(graphed(t).Events, 2, c.length/128))
		if err != nil {
			t.Fatal(err)
		}
		p.Replay(allocator.Settings{}, allocator.ReplayOptions{Observe: func(e allocator.Event) { events = append(events, e) }})
		s, err := allocator.Sweep(events, allocator.SweepOptions{})
		if err != nil || s.Boundary>>20 != c.boundary || s.Uncapped.PeakReserved>>20 != c.reserved {
			t.Errorf("boundary %d MiB, reserved %d MiB, %v; the card had %+v", s.Boundary>>20, s.Uncapped.PeakReserved>>20, err, c)
		}
	}
}

// scaledLlama multiplies the batch and the length of the recording.
func scaledLlama(events []allocator.Event, batch, length int64) []allocator.Event {
	const loaded, masked = 174, 3390 // events, read off the stacks
	const cuBLAS = 32 << 20
	before := int64(0)
	for i := loaded; i < len(events); i++ {
		e := &events[i]
		if e.Action != allocator.Alloc {
			continue
		}
		size := e.Size
		switch {
		case size <= 256 || size == cuBLAS:
		case size == 64<<10 && before == 2: // the attention mask, made from two scalars
			e.Size *= batch * length * length
		case size == 32<<10 && e.Pool != 0 && i < masked: // the same as booleans
			e.Size *= batch * length * length
		case size >= 16<<10 && size <= 64<<10: // rotary embeddings, one for all rows
			e.Size *= length
		default:
			e.Size *= batch * length
		}
		before = size
	}
	return events
}
