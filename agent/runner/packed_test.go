package runner

import (
	"bytes"
	"io"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
)

// stretch is a trace with numbers as long as those of a real run.
func stretch(rows int) *Trace {
	random := rand.New(rand.NewPCG(1, 2))
	t := &Trace{RunID: id("a task.1.2"), Actions: strings.Repeat("arf", rows)[:rows], Stream: make([]int64, rows)}
	for i := range rows {
		t.Addr = append(t.Addr, 0x7f00_0000_0000+512*random.Uint64N(1<<24))
		t.Size = append(t.Size, 1+random.Int64N(1<<(9+i%18)))
		t.TimeUS = append(t.TimeUS, 1_790_000_000_000_000+int64(7*i))
	}
	return t
}

func traceForms() map[string]func(io.Writer, *Trace) error {
	return map[string]func(io.Writer, *Trace) error{"packed": WritePacked, "json": func(w io.Writer, t *Trace) error { return WriteEvent(w, t) }}
}

func TestBothFormsSayTheSame(t *testing.T) {
	for name, write := range traceForms() {
		for _, rows := range []int{1, 2, 3, MaxTraceRows} {
			want := stretch(rows)
			want.Ev, want.Addr[0], want.Stream[0] = "trace", 1<<64-1, -int64(rows%2)
			var wire bytes.Buffer
			if err := write(&wire, want); err != nil {
				t.Fatal(err)
			}
			if got, err := NewEvents(&wire).Next(); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%d rows come back changed from %s: %v", rows, name, err)
			}
		}
	}
}

func TestBrokenPackedTraces(t *testing.T) {
	var wire bytes.Buffer
	if err := WritePacked(&wire, stretch(3)); err != nil {
		t.Fatal(err)
	}
	line := strings.TrimSuffix(wire.String(), "\n")
	for cut := 1; cut < len(line); cut++ { // the run was killed there, and its runner says so
		if e, err := ParseEvent([]byte(line[:cut] + `{"ev":"exited","id":"a","signal":"SIGKILL"}`)); err == nil {
			t.Errorf("cut at %d, it is read as %+v", cut, e)
		}
	}
	for actions, want := range map[string]string{"ar": "different lengths", "ar?": "unknown action", "ar f": "fields", strings.Repeat("a", MaxTraceRows+1): "at most"} {
		if _, err := ParseEvent([]byte(strings.Replace(line, " arf ", " "+actions+" ", 1))); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

// BenchmarkTrace is what a row of a trace costs the runner that writes it and the
// agent that reads it, in both forms.
func BenchmarkTrace(b *testing.B) {
	t := stretch(MaxTraceRows)
	for _, form := range []string{"json", "packed"} {
		var wire bytes.Buffer
		write := traceForms()[form]
		if err := write(&wire, t); err != nil {
			b.Fatal(err)
		}
		measure := func(name string, do func() error) {
			b.Run(name+"/"+form, func(b *testing.B) {
				for b.Loop() {
					if err := do(); err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric(float64(b.Elapsed())/float64(b.N*MaxTraceRows), "ns/row")
			})
		}
		measure("write", func() error { return write(io.Discard, t) })
		measure("read", func() error { _, err := ParseEvent(wire.Bytes()[:wire.Len()-1]); return err })
	}
}
