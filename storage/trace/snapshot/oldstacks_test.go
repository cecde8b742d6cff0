package snapshot

import (
	"bytes"
	"os/exec"
	"testing"
)

// Before torch 2.1, a block has its stack in a list "history", newest first.
func TestStacksOfOldSnapshots(t *testing.T) {
	const script = `import pickle, sys
def entry(line): return {"addr": 1 << 30, "real_size": 2 << 20, "frames": [{"filename": "store.py", "line": line, "name": "history"}]}
block = {"size": 2 << 20, "requested_size": 2 << 20, "state": "active_allocated", "history": [entry(31), entry(7)]}
segment = {"device": 0, "address": 1 << 30, "total_size": 2 << 20, "stream": 0, "segment_type": "small", "blocks": [block]}
event = {"action": "snapshot", "addr": 0, "size": 0, "stream": 0}
pickle.dump({"segments": [segment], "device_traces": [[event]]}, sys.stdout.buffer)`
	data, err := exec.Command("python3", "-c", script).Output()
	if err != nil {
		t.Fatal(err)
	}
	s, err := Read(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	if site := s.Devices[0].Segments[0].Blocks[0].Site; site == nil || site.From != (Frame{"store.py", 31, "history"}) {
		t.Errorf("%+v", site)
	}
}
