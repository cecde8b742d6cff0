package trace

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/parquet-go/parquet-go"
)

// floatRow is how pandas keeps events of which one had no address.
type floatRow struct {
	Action     string   `parquet:"action,optional"`
	Addr       *float64 `parquet:"addr,optional"`
	Size       float64  `parquet:"size"`
	Stream     int32    `parquet:"stream"`
	DeviceFree *int64   `parquet:"device_free,optional"`
}

// TestRefusedWithoutAddress: an out-of-memory has no address, and what its column
// becomes for that is read all the same; any other hole is not.
func TestRefusedWithoutAddress(t *testing.T) {
	at, free, none, half := float64(1<<47-512), int64(77), math.NaN(), 0.5
	rows := []floatRow{{"alloc", &at, 512, 0, nil}, {"oom", nil, 1 << 30, 0, &free}, {"oom", &none, 1 << 30, 0, &free}}
	events, _, err := decode(written(t, rows))
	want := []allocator.Event{{Action: allocator.Alloc, Addr: 1<<47 - 512, Size: 512}, {Action: allocator.OOM, Addr: 77, Size: 1 << 30}, {Action: allocator.OOM, Addr: 77, Size: 1 << 30}}
	if err != nil || !slices.Equal(events, want) {
		t.Errorf("%+v, %v", events, err)
	}
	for says, row := range map[string]floatRow{"a value is missing": {"alloc", nil, 512, 0, nil}, "cast the column to integers": {"alloc", &half, 512, 0, nil}} {
		if _, _, err := decode(written(t, []floatRow{row})); !errors.Is(err, ErrFormat) || !strings.Contains(err.Error(), says) {
			t.Errorf("%v, want %s", err, says)
		}
	}
}

// TestLZ4: columns in LZ4 hold what they held, in pages of both versions; a broken
// page ends the reading.
func TestLZ4(t *testing.T) {
	rows := make([]floatRow, 3000)
	for i := range rows {
		at := float64(1<<40 + i%700*2<<20)
		rows[i] = floatRow{Action: "alloc", Addr: &at, Size: float64(i), Stream: int32(i % 5)}
	}
	for _, version := range []int{1, 2} {
		options := []parquet.WriterOption{parquet.DataPageVersion(version), parquet.PageBufferSize(4096)}
		want, _, err := decode(written(t, rows, options...))
		if err != nil {
			t.Fatal(err)
		}
		file := written(t, rows, append(options, parquet.Compression(&parquet.Lz4Raw))...)
		got, _, err := decode(file)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("version %d: %d events for %d, %v", version, len(got), len(want), err)
		}
		for at := 40; at < 4000; at += 97 {
			broken := bytes.Clone(file)
			for i := range 8 {
				broken[at+i] ^= 0xff
			}
			decode(broken) // ends, whatever it says
		}
	}
}

// TestOpen: the form is told by the content.
func TestOpen(t *testing.T) {
	read := func(file string) (*Recording, error) {
		return open(strings.NewReader(file), int64(len(file)), MostUsed)
	}
	for name, c := range map[string][2]string{
		"text":          {"once upon a time", "`fleetctl doctor` reads logs"},
		"empty":         {"", "the file is empty"},
		"torch.save":    {"PK\x03\x04............", "_dump_snapshot"},
		"half a gzip":   {"\x1f\x8b\x08\x00", "EOF"},
		"other pickles": {"\x80\x04K\x07.", "no device_traces"},
	} {
		if r, err := read(c[0]); !errors.Is(err, ErrFormat) || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%s: %+v, %v", name, r, err)
		}
	}
	r, err := Open("snapshot/testdata/gpt2-256-late.pickle.gz", MostUsed)
	if err != nil {
		t.Fatal(err)
	}
	if m := r.Missing; m.HeldBefore != 530<<20 || m.Before == 0 || len(r.Events) != m.Before+7325 || m.Kept != 0 {
		t.Errorf("%d events, %+v", len(r.Events), m)
	}
	// Written as a trace it says the same, and without that it is known to lack its start.
	var file bytes.Buffer
	if err := r.Encode(&file); err != nil {
		t.Fatal(err)
	}
	back, err := read(file.String())
	if err != nil || !slices.Equal(back.Events, r.Events) || back.Missing != r.Missing {
		t.Errorf("%+v, %v", back, err)
	}
	if !beganLate(r.Events[r.Missing.Before:]) || beganLate(r.Events) {
		t.Error("a recording that began late is not told from a whole one")
	}
	if _, err := Open("snapshot/testdata/gpt2-256-late.pickle.gz", 3); !errors.Is(err, ErrFormat) || !strings.Contains(err.Error(), "no history of device 3") {
		t.Error(err)
	}
}

// TestUse: the bounds hold what real probes found on the card.
func TestUse(t *testing.T) {
	for name, boundary := range map[string]int64{"gnn-100": 1748, "gpt2-256": 3356, "gpt2-256-late": 3356, "gpt2-256-ring": 3356} {
		r, err := Open("snapshot/testdata/"+name+".pickle.gz", MostUsed)
		if err != nil {
			t.Fatal(err)
		}
		if u := UseOf(r.Events, r.Missing); int64(u.Held) > boundary<<20 || int64(u.Reserved) < boundary<<20 || u.Held < u.Reserved/4 {
			t.Errorf("%s: from %d to %d MiB, and the boundary is %d", name, u.Held>>20, u.Reserved>>20, boundary)
		}
	}
}
