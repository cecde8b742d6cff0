package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/outfile"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

const snapshots = "../../storage/trace/snapshot/testdata/"

// mibs reads an amount of a document, -1 where it is null or not there.
func mibs(d map[string]any, name string) int64 {
	if n, ok := d[name].(float64); ok {
		return int64(n) >> 20
	}
	return -1
}

// TestSnapshotsAgreeWithProbes holds the answer for each real snapshot to what is
// known of its run: the boundary that probes found on the card, or bounds that hold.
func TestSnapshotsAgreeWithProbes(t *testing.T) {
	f, err := os.Open(snapshots + "truth.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	said := map[string]int{}
	for s := bufio.NewScanner(f); s.Scan(); {
		var truth struct {
			File      string `json:"file"`
			Boundary  *int64 `json:"boundary_mib"`
			Tolerance int64  `json:"tolerance_mib"`
			Reserved  int64  `json:"peak_reserved_mib"`
		}
		if err := json.Unmarshal(s.Bytes(), &truth); err != nil {
			t.Fatal(err)
		}
		stdout, stderr, code := fleetctl(t, "trace", "boundary", snapshots+truth.File+".gz", "--json")
		var d map[string]any
		if err := json.Unmarshal([]byte(stdout), &d); err != nil || code != exitcode.OK {
			t.Fatalf("%s: exit %d, %v, %s", truth.File, code, err, stderr)
		}
		boundary, least, most := mibs(d, "boundary_bytes"), mibs(d, "at_least_bytes"), mibs(d, "at_most_bytes")
		switch {
		case truth.Boundary != nil:
			if boundary < *truth.Boundary || boundary > *truth.Boundary+truth.Tolerance {
				t.Errorf("%s: boundary %d MiB, probes found %d", truth.File, boundary, *truth.Boundary)
			}
			said["boundary"]++
		case strings.Contains(truth.File, "expandable"):
			if by := mibs(d, "default_settings_boundary_bytes"); by != 1748 {
				t.Errorf("%s: %d MiB under default settings", truth.File, by)
			}
			said["by default"]++
		case strings.Contains(truth.File, "oom"):
			if refused, _ := d["refused"].(map[string]any); boundary != -1 || least <= 3000 || least > 3356 || most != -1 || mibs(refused, "asked_bytes") != 198 {
				t.Errorf("%s: %s", truth.File, stdout)
			}
			said["refused"]++
		case strings.Contains(truth.File, "graphed"): // not probed at this length
			if boundary < truth.Reserved-4 || boundary > truth.Reserved || d["selfcheck_mismatches"] != 0.0 {
				t.Errorf("%s: %s", truth.File, stdout)
			}
			said["boundary"]++
		default:
			if boundary != -1 || least < truth.Reserved/2 || most != truth.Reserved || d["reason"] == "" {
				t.Errorf("%s: %s", truth.File, stdout)
			}
			said["bounds"]++
		}
	}
	if said["boundary"] != 5 || said["by default"] != 1 || said["refused"] != 1 || said["bounds"] != 1 {
		t.Errorf("%v", said)
	}
}

// TestGapsAreTold: what a recording lacks is said in words that help, by whichever
// command meets it, and nothing is answered that does not follow from it.
func TestGapsAreTold(t *testing.T) {
	oom, ring, graph := snapshots+"gpt2-256-oom3000.pickle.gz", snapshots+"gpt2-256-ring.pickle.gz", snapshots+"graphed-128.pickle.gz"
	const own = "testdata/traces/"
	for _, c := range []struct {
		args string
		code int
		says string
	}{
		{"boundary " + oom, exitcode.OK, "expandable_segments:True lets this request pass under a cap of 3002 MiB or more"},
		{"replay --cap 3000MiB " + oom, exitcode.OK, "outcome            oom"},
		{"replay --cap 3001MiB --env PYTORCH_CUDA_ALLOC_CONF=expandable_segments:True " + oom, exitcode.OK, "outcome            oom"},
		{"replay --cap 3002MiB --env PYTORCH_CUDA_ALLOC_CONF=expandable_segments:True " + oom, exitcode.OK, "outcome            undetermined"},
		{"what-if " + oom, exitcode.OK, "AT LEAST"},
		{"boundary " + ring, exitcode.OK, "keeps only the last 1000 events"},
		{"boundary " + ring, exitcode.OK, recording.RecordLine},
		{"replay --cap 3356MiB " + ring, exitcode.OK, "outcome            ok"},
		{"replay --cap 3000MiB " + ring, exitcode.OK, "outcome            undetermined"},
		{"replay --cap 2000MiB " + ring, exitcode.OK, "outcome            oom"},
		{"what-if " + ring, exitcode.OK, "ESTIMATE"},
		{"boundary " + graph, exitcode.OK, "private pools"},
		{"replay --cap 1534MiB " + graph, exitcode.OK, "outcome            ok"},
		{"replay --cap 1400MiB " + graph, exitcode.OK, "outcome            oom"},
		{"replay --cap 1GiB " + graph, exitcode.OK, "outcome            oom"},
		{"boundary " + snapshots + "gpt2-256-late.pickle.gz", exitcode.OK, "when PyTorch held 530 MiB already"},
		{"boundary " + snapshots + "gnn-100.pickle.gz --device 1", exitcode.Usage, "no history of device 1"},
		{"boundary " + snapshots + "gnn-100.pickle.gz --device first", exitcode.Usage, "--device is the number of a device"},
		{"boundary " + own + "refused.pickle", exitcode.OK, "PyTorch"},
		{"replay --cap 8GiB " + own + "refused.parquet", exitcode.OK, "outcome            oom"},
		{"replay --cap 8GiB " + own + "refused_floats.parquet", exitcode.OK, "outcome            oom"},
		{"boundary " + own + "late.parquet", exitcode.Usage, "began after the model was loaded"},
		{"boundary " + own + "empty.parquet", exitcode.Usage, "no events"},
		{"boundary " + own + "lz4.parquet", exitcode.OK, "4228 MiB"},
	} {
		stdout, stderr, code := fleetctl(t, append([]string{"trace"}, strings.Fields(c.args)...)...)
		if text := strings.Join(strings.Fields(stdout+stderr), " "); code != c.code || !strings.Contains(text, strings.Join(strings.Fields(c.says), " ")) {
			t.Errorf("%s: exit %d\n%s%s", filepath.Base(c.args), code, stdout, stderr)
		}
	}
}

// TestSeveralDevices: a process with several devices gets the answer of the one that
// holds most, is told of the others, and may ask for each.
func TestSeveralDevices(t *testing.T) {
	var devices []snapshot.Device
	for i, name := range []string{"gnn-100", "gpt2-256"} {
		rec, err := trace.Open(snapshots+name+".pickle.gz", trace.MostUsed)
		if err != nil {
			t.Fatal(err)
		}
		devices = append(devices, snapshot.Device{Index: 2 * i, Events: rec.Events, Segments: rec.Segments})
	}
	var file bytes.Buffer
	unused := snapshot.Device{Index: 3, Events: []allocator.Event{{Action: allocator.Snapshot}}}
	if err := snapshot.Write(&file, &snapshot.Snapshot{Devices: append(devices, unused)}); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "two.pickle")
	if err := os.WriteFile(path, file.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	for args, says := range map[string][2]string{
		"": {"3356 MiB", "this is device 2; the file also has --device 0 (1750 MiB held)"}, "--device=0": {"1748 MiB", "--device 2 (3356 MiB held)"},
	} {
		stdout, stderr, code := fleetctl(t, append([]string{"trace", "boundary", path}, strings.Fields(args)...)...)
		if code != exitcode.OK || !strings.HasPrefix(stdout, "boundary     "+says[0]) || !strings.Contains(stdout, says[1]) || strings.Contains(stdout, "--device 3") {
			t.Errorf("%s: exit %d\n%s%s", args, code, stdout, stderr)
		}
	}
	file.Reset()
	devices[0].Events, devices[1].Events = nil, nil
	if err := snapshot.Write(&file, &snapshot.Snapshot{Devices: devices}); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, file.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, stderr, code := fleetctl(t, "trace", "boundary", path); code != exitcode.Usage || !strings.Contains(stderr, "never switched on; to record") || !strings.Contains(stderr, recording.RecordLine) {
		t.Errorf("without a history: exit %d, %s", code, stderr)
	}
}

// TestRanks: of several recordings, the one that needs most comes first.
func TestRanks(t *testing.T) {
	args := []string{"trace", "boundary", snapshots + "gnn-100.pickle.gz", snapshots + "gpt2-256-ring.pickle.gz", snapshots + "gpt2-256.pickle.gz"}
	stdout, stderr, code := fleetctl(t, args...)
	lines := strings.Split(stdout, "\n")
	if code != exitcode.OK || len(lines) < 5 || !strings.Contains(lines[1], "gpt2-256.pickle.gz") || !strings.Contains(lines[1], "3356 MiB") ||
		!strings.Contains(lines[2], "at least 2232 MiB, at most 3356 MiB") || !strings.Contains(lines[3], "1748 MiB") {
		t.Errorf("exit %d\n%s%s", code, stdout, stderr)
	}
	stdout, _, _ = fleetctl(t, append(args, "--json")...)
	var d struct {
		Traces []struct {
			Trace  string         `json:"trace"`
			Answer map[string]any `json:"answer"`
		} `json:"traces"`
	}
	if err := json.Unmarshal([]byte(stdout), &d); err != nil || len(d.Traces) != 3 || mibs(d.Traces[0].Answer, "boundary_bytes") != 3356 {
		t.Errorf("%v\n%s", err, stdout)
	}
}

// TestPoolsThatTheFileDoesNotName: where a graph was deleted before the dump, nothing
// tells its pool, and the answer is bounds.
func TestPoolsThatTheFileDoesNotName(t *testing.T) {
	rec, err := trace.Open(snapshots+"graphed-128.pickle.gz", trace.MostUsed)
	if err != nil {
		t.Fatal(err)
	}
	for i := range rec.Events {
		rec.Events[i].Pool = 0
	}
	path := filepath.Join(t.TempDir(), "run.parquet")
	if err := outfile.Trace.Write(path, rec.Encode); err != nil {
		t.Fatal(err)
	}
	stdout, stderr, code := fleetctl(t, "trace", "boundary", path)
	if code != exitcode.OK || !strings.Contains(stdout, "at most     1534 MiB") || !strings.Contains(stdout, "while the graphs are alive") {
		t.Errorf("exit %d\n%s%s", code, stdout, stderr)
	}
}
