package snapshot

import (
	"bytes"
	"os/exec"
	"reflect"
	"strings"
	"testing"
)

// TestWriteRead: a real snapshot comes back whole.
func TestWriteRead(t *testing.T) {
	for _, name := range []string{"gpt2-256-late", "gnn-100-expandable", "graphed-128", "gpt2-256-oom3000"} {
		s := real(t, name)
		var file bytes.Buffer
		if err := Write(&file, s); err != nil {
			t.Fatal(err)
		}
		back, err := Read(&file)
		if err != nil || !reflect.DeepEqual(back, s) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestEnd: a history from the start says what is held at its end.
func TestEnd(t *testing.T) {
	for _, name := range []string{"gpt2-256", "gnn-100", "diffusion-64", "gpt2-256-oom3000"} {
		d := real(t, name).Devices[0]
		got, err := End(d.Events)
		if err != nil || len(got) != len(d.Segments) {
			t.Fatalf("%s: %d segments for %d, %v", name, len(got), len(d.Segments), err)
		}
		for i, s := range d.Segments {
			for k := range s.Blocks {
				s.Blocks[k].Site = nil // events alone have no stacks
				if s.Blocks[k].State == Free {
					s.Blocks[k].Requested = 0 // what an earlier one asked for
				}
			}
			if !reflect.DeepEqual(got[i], s) {
				t.Fatalf("%s: segment %d is %+v and was %+v", name, i, got[i], s)
			}
		}
	}
}

// TestPythonReads: Python's own reader opens what is written, with the names and
// the sums that PyTorch's tools count on.
func TestPythonReads(t *testing.T) {
	var file bytes.Buffer
	if err := Write(&file, real(t, "gpt2-256")); err != nil {
		t.Fatal(err)
	}
	python := exec.Command("python3", "-c", `
import pickle, sys
s = pickle.load(sys.stdin.buffer)
assert list(s) == ["segments", "device_traces", "allocator_settings", "external_annotations"], list(s)
for g in s["segments"]:
    assert sum(b["size"] for b in g["blocks"]) == g["total_size"] and g["segment_pool_id"] == (0, 0)
    assert g["active_size"] == sum(b["size"] for b in g["blocks"] if b["state"] != "inactive")
assert s["allocator_settings"]["expandable_segments"] is False
assert s["allocator_settings"]["roundup_power2_divisions"]["1"] == 0
print(len(s["segments"]), len(s["device_traces"][0]), s["device_traces"][0][0]["action"])`)
	python.Stdin = &file
	out, err := python.CombinedOutput()
	if err != nil || strings.TrimSpace(string(out)) != "136 7494 segment_alloc" {
		t.Errorf("%v: %s", err, out)
	}
}
