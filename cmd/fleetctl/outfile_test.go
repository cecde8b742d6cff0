package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/pprof/profile"
	"github.com/parquet-go/parquet-go"

	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

// listUsersFiles returns files of the formats that the commands write too, none of which they have written.
func listUsersFiles(t *testing.T) map[string][]byte {
	var table, heap bytes.Buffer
	type row struct{ Sequence string }
	ofGo := profile.Profile{DefaultSampleType: "inuse_space", SampleType: []*profile.ValueType{{Type: "inuse_space"}}}
	if parquet.Write(&table, []row{{"MKV"}}) != nil || ofGo.Write(&heap) != nil {
		t.Fatal("cannot make the user's files")
	}
	return map[string][]byte{
		"notes":          []byte("my only copy\n"),
		"a data set":     table.Bytes(),
		"a pickled dict": []byte("\x80\x02}q\x00X\x01\x00\x00\x00aq\x01K\x01s."),
		"a heap profile": heap.Bytes(),
		"a web page":     []byte("<!doctype html>\n<html lang=\"en\"><head></head><body>report</body></html>\n"),
		"settings":       []byte(`{"version": 1}`),
	}
}

// checkFileStays writes a file, and expects a command to refuse it.
func checkFileStays(t *testing.T, path string, contents []byte, command ...string) {
	t.Helper()
	if err := os.WriteFile(path, contents, 0o600); err != nil {
		t.Fatal(err)
	}
	_, stderr, code := fleetctl(t, command...)
	if now, err := os.ReadFile(path); err != nil || !bytes.Equal(now, contents) {
		t.Errorf("%s was replaced (%v)", path, err)
	}
	if code != exitcode.Usage || !strings.Contains(stderr, path+" exists") {
		t.Errorf("exit %d, %s", code, stderr)
	}
}

func TestACommandReplacesOnlyAFileOfItsOwnKind(t *testing.T) {
	recording := linesData + "leak.pickle.gz"
	for name, command := range map[string][]string{
		"a.parquet": {"trace", "convert", recording},
		"a.pickle":  {"trace", "convert", recording},
		"a.pprof":   {"trace", "convert", recording},
		"a.html":    {"trace", "show", recording},
		"a.program": {"program", "build", traceFile(128, 0), traceFile(192, 0)},
	} {
		path := filepath.Join(t.TempDir(), name)
		command = append(command, "-o", path)
		for what, contents := range listUsersFiles(t) {
			t.Run(name+" over "+what, func(t *testing.T) { checkFileStays(t, path, contents, command...) })
		}
		if err := os.Truncate(path, 0); err != nil { // as mktemp leaves it
			t.Fatal(err)
		}
		for _, over := range []string{"an empty file", "its own"} {
			if _, stderr, code := fleetctl(t, command...); code != exitcode.OK {
				t.Errorf("%q over %s: exit %d, %s", command, over, code, stderr)
			}
		}
	}
}

func TestMeasureKeepsADataSetAndDoesNotStartTheJob(t *testing.T) {
	folder := t.TempDir()
	path := filepath.Join(folder, "train.parquet")
	checkFileStays(t, path, listUsersFiles(t)["a data set"], "measure", "-o", path, "--", "touch", folder+"/ran")
	if _, err := os.Stat(folder + "/ran"); err == nil {
		t.Error("the job has run")
	}
}

func TestTraceShowNeedsInsecureForTheNetwork(t *testing.T) {
	for address, isOpen := range map[string]bool{
		":8080": true, "0.0.0.0:0": true, "[::]:0": true, "gpu-01:8080": true,
		"127.0.0.1:0": false, "localhost:0": false, "[::1]:0": false,
	} {
		// Without a recording, it never gets as far as listening.
		_, stderr, code := fleetctl(t, "trace", "show", "missing.parquet", "--listen", address)
		if code != exitcode.Usage || strings.Contains(stderr, "--insecure") != isOpen {
			t.Errorf("%s: exit %d, %s", address, code, stderr)
		}
		_, stderr, _ = fleetctl(t, "trace", "show", "missing.parquet", "--listen", address, "--insecure")
		if !strings.Contains(stderr, "missing.parquet") {
			t.Errorf("%s with --insecure: %s", address, stderr)
		}
	}
}

func TestSlurmTableReplacesOnlyItsOwnFiles(t *testing.T) {
	for _, name := range []string{"h200.tsv", "tables.txt"} {
		folder := t.TempDir()
		path := filepath.Join(folder, name)
		command := []string{"slurm", "table", "--server", "none", "--gpu", "H200", "--from", "256", "--to", "256",
			"--range-step", "0", "--allow-untrusted", "-o", filepath.Join(folder, "h200.tsv")}
		checkFileStays(t, path, []byte("length\tpeak\n"), command...)
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if _, stderr, code := fleetctl(t, command...); code != exitcode.OK {
				t.Errorf("exit %d, %s", code, stderr)
			}
		}
	}
}

func TestExportKeepsAFileOfAnotherKind(t *testing.T) {
	serveCaps(t)
	path := filepath.Join(t.TempDir(), "notes.txt")
	if err := os.WriteFile(path, []byte("my only copy"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, stderr, code := pullCaps(t, "export -o "+path)
	if now, _ := os.ReadFile(path); string(now) != "my only copy" || code != exitcode.Usage {
		t.Errorf("exit %d, %s", code, stderr)
	}
}
