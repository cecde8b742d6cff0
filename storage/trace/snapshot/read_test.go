package snapshot

import (
	"bytes"
	"compress/gzip"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// real opens a snapshot that torch 2.11 wrote.
func real(t testing.TB, name string) *Snapshot {
	t.Helper()
	f, err := os.Open(filepath.Join("testdata", name+".pickle.gz"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	in, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	s, err := Read(in)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestReal: what torch wrote is read to the last event, what was held at the
// beginning follows from it, and the model of the allocator puts every block where
// it lay, from there on.
func TestReal(t *testing.T) {
	for _, c := range []struct {
		name        string
		events      int
		heldBefore  int64 // MiB reserved when the history began
		conf        string
		convolution bool
		private     int
	}{
		{"diffusion-64", 4676, 0, "", true, 0},
		{"gnn-100", 5502, 0, "", false, 0},
		{"gnn-100-expandable", 5502, 0, "expandable_segments:True", false, 0},
		{"gpt2-256", 7494, 0, "", false, 0},
		{"gpt2-256-late", 7325, 530, "", false, 0},
		{"gpt2-256-oom3000", 5383, 0, "", false, 0},
		{"gpt2-256-ring", 1000, 3356, "", false, 0},
		{"graphed-128", 6646, 0, "", false, 8},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := real(t, c.name)
			if len(s.Devices) != 1 || len(s.Devices[0].Events) != c.events || s.Conf() != c.conf || s.Convolutions != c.convolution {
				t.Fatalf("%d devices, conf %q, convolutions %v", len(s.Devices), s.Conf(), s.Convolutions)
			}
			d := &s.Devices[0]
			start, err := d.Start()
			if err != nil {
				t.Fatal(err)
			}
			var held int64
			for i := range start {
				held += start[i].Size
			}
			private := 0
			for i := range d.Segments {
				if d.Segments[i].Private() {
					private++
				}
			}
			if held != c.heldBefore<<20 || private != c.private {
				t.Errorf("%d MiB were held before, %d segments are private", held>>20, private)
			}
			set, err := allocator.ParseSettings(s.Conf())
			if err != nil {
				t.Fatal(err)
			}
			check, err := allocator.SelfCheck(append(Whole(start), d.Events...), set)
			if err != nil || check.Mismatches > 0 || check.Allocs < 500 {
				t.Errorf("%+v, %v", check, err)
			}
		})
	}
}

// TestStartAnywhere: a history that lost its beginning, wherever, leads back to what
// lay there, and goes on from it as the whole one does.
func TestStartAnywhere(t *testing.T) {
	for _, name := range []string{"gpt2-256", "gnn-100", "diffusion-64", "gnn-100-expandable", "graphed-128"} {
		s := real(t, name)
		set, err := allocator.ParseSettings(s.Conf())
		if err != nil {
			t.Fatal(err)
		}
		whole := s.Devices[0]
		for from := 0; from < len(whole.Events); from += len(whole.Events) / 13 {
			d := whole
			d.Events = whole.Events[from:]
			start, err := d.Start()
			if err != nil {
				t.Fatalf("%s from event %d: %v", name, from, err)
			}
			there, err := End(Whole(start))
			if err != nil {
				t.Fatal(err)
			}
			want, err := End(whole.Events[:from])
			if err != nil || !reflect.DeepEqual(places(there), places(want)) {
				t.Errorf("%s from event %d: what is held differs, %v", name, from, err)
			}
			check, err := allocator.SelfCheck(append(Whole(start), d.Events...), set)
			if err != nil || check.Mismatches > 0 {
				t.Errorf("%s from event %d: %+v, %v", name, from, check, err)
			}
		}
	}
}

// places are the blocks in use.
func places(segments []Segment) map[uint64]Block {
	out := map[uint64]Block{}
	for i := range segments {
		for _, b := range segments[i].Blocks {
			if b.State != Free {
				b.Size = 0
				out[b.Addr] = b
			}
		}
	}
	return out
}

// pickle is a file of opcodes, behind the first two bytes.
func pickle(parts ...string) string { return "\x80\x04" + strings.Join(parts, "") }

// hostile are files that want more than to be read, each with what is said of it.
func hostile() map[string][2]string {
	many := func(s string, n int) string { return strings.Repeat(s, n) }
	const event = "]}\x8c\x06action\x94\x8c\x05alloc\x94sa"
	return map[string][2]string{
		"a memo bomb behind an event": {pickle(event, "K\x01K\x00\x86", many("\x94", 8<<20)), "too many objects"},
		"events of seven bytes":       {pickle(event, many("}h\x00h\x01sa", 1<<20)), "too many objects"},
		"events without a device":     {pickle("}\x8c\x0ddevice_traces", event, "s."), "one list of events for each device"},
		"events under another key":    {pickle("}\x8c\x0ddevice_traces]]as\x8c\x05other", event, "s."), "never switched on"},
		"events among segments":       {pickle(event, "}\x8c\x0atotal_sizeK\x01sa."), "never switched on"},
		"settings within settings":    {pickle(many("}\x8c\x04keys", 20000), "K\x01", many("s", 20000), "."), "no device_traces"},
		"a global":                    {pickle("cposix\nsystem\n(X\x04\x00\x00\x00trueetR."), "(GLOBAL; no code was run)"},
		"a global of the stack":       {pickle("\x8c\x02os\x8c\x06system\x93."), "(STACK_GLOBAL; no code was run)"},
		"a call":                      {pickle("))R."), "(REDUCE; no code was run)"},
		"a persistent id":             {pickle("Pfile\n."), "(PERSID; no code was run)"},
		"deep lists":                  {pickle(many("]", 1<<20), many("a", 1<<20), "."), "nested too deeply"},
		"deep marks":                  {pickle(many("(", 1<<20), "."), "nested too deeply"},
		"deep tuples":                 {pickle(")", many("\x85", 1<<22), "."), "no device_traces"},
		"a place far off in memo":     {pickle("]r\xff\xff\xff\x7f."), "objects are out of order"},
		"an unknown place":            {pickle("]h\x07."), "unknown object"},
		"doubled lists":               {pickle("]\x94", many("](h\x00h\x00e\x94", 200), "."), "nothing"},
		"a list without end":          {pickle("]", many("}a", 5<<20)), "contain no allocator data"},
		"a text of 4 GiB":             {pickle("X\xff\xff\xff\xff"), "cut short"},
		"a number of 255 bytes":       {pickle("\x8a\xff", many("\xff", 255), "."), "more than 64 bits"},
		"an end too early":            {pickle("}]."), "incomplete"},
		"more taken than there":       {pickle("(u."), "a value is missing"},
		"nothing but a beginning":     {pickle(""), "cut short"},
		"an old protocol":             {"\x80\x01}.", "not a pickle"},
		"another pickle":              {pickle("K\x07."), "no device_traces"},
		"a state dict":                {pickle("}\x8c\x06weightK\x07s."), "no device_traces"},
		"no history":                  {pickle("}\x8c\x0ddevice_traces]]as."), "never switched on"},
	}
}

// TestHostile: a file that is no snapshot ends in one sentence, runs nothing, and
// takes no more memory than its own length explains.
func TestHostile(t *testing.T) {
	for name, c := range hostile() {
		t.Run(name, func(t *testing.T) {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			s, err := Read(strings.NewReader(c[0]))
			runtime.ReadMemStats(&after)
			if err == nil || strings.ContainsAny(err.Error(), "\n\r") || len(err.Error()) > 300 {
				t.Fatalf("%+v, %v", s, err)
			}
			if c[1] != "nothing" && !strings.Contains(err.Error(), c[1]) {
				t.Errorf("%v", err)
			}
			if took := after.TotalAlloc - before.TotalAlloc; took > 200<<20 {
				t.Errorf("%d bytes for a file of %d", took, len(c[0]))
			}
		})
	}
}

// FuzzRead: any bytes are a snapshot that comes back the same when it is written
// and read again, or one sentence.
func FuzzRead(f *testing.F) {
	for _, c := range hostile() {
		if len(c[0]) < 4<<10 {
			f.Add([]byte(c[0]))
		}
	}
	small := &Snapshot{Settings: map[string]string{allocator.EnvConf: ""}, Devices: []Device{{Events: []allocator.Event{
		{Action: allocator.SegmentAlloc, Addr: 1 << 40, Size: 2 << 20}, {Action: allocator.Alloc, Addr: 1 << 40, Size: 512},
		{Action: allocator.OOM, Addr: 7, Size: 1 << 30, TimeUS: 5},
	}, Segments: []Segment{{Addr: 1 << 40, Size: 2 << 20, Small: true, Blocks: []Block{{Addr: 1 << 40, Size: 512, Requested: 7, State: Used}, {Addr: 1<<40 + 512, Size: 2<<20 - 512}}}}}}}
	var file bytes.Buffer
	if err := Write(&file, small); err != nil {
		f.Fatal(err)
	}
	f.Add(file.Bytes())
	f.Fuzz(func(t *testing.T, file []byte) {
		s, err := Read(bytes.NewReader(file))
		if err != nil {
			if text := err.Error(); len(text) > 1000 || strings.ContainsAny(text, "\n\r") {
				t.Errorf("%.300q", text)
			}
			return
		}
		for i := range s.Devices {
			if start, err := s.Devices[i].Start(); err == nil {
				Whole(start)
			}
			End(s.Devices[i].Events)
		}
		var again bytes.Buffer
		if err := Write(&again, s); err != nil {
			t.Fatal(err)
		}
		back, err := Read(&again)
		if err != nil || len(back.Devices) != len(s.Devices) {
			t.Fatalf("%v\n%+v\n%+v", err, s, back)
		}
		for i := range s.Devices {
			if !reflect.DeepEqual(back.Devices[i].Events, s.Devices[i].Events) {
				t.Errorf("%+v\n%+v", s.Devices[i], back.Devices[i])
			}
		}
	})
}

// TestAnnotations: the action that torch 2.14 adds is a mark, not a reason to refuse.
func TestAnnotations(t *testing.T) {
	s, err := Read(strings.NewReader("\x80\x04}\x8c\x0ddevice_traces]]}\x8c\x06action\x8c\x08annotatesaas."))
	if err != nil || s.Devices[0].Events[0].Action != allocator.Snapshot {
		t.Errorf("%+v, %v", s, err)
	}
}
