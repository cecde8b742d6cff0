package released

import (
	"archive/zip"
	"bytes"
	"compress/flate"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/test/wiretest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/raftnode"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/dir"
)

func TestWhatEachReleaseStoredOpensWhole(t *testing.T) {
	for _, archive := range glob(t, "testdata/*.zip") {
		t.Run(filepath.Base(archive), func(t *testing.T) {
			t.Parallel()
			folder := unpack(t, archive)
			node := openCoordinator(t, filepath.Join(folder, "coordinator"))
			checkState(t, "the data folder", readFile(t, filepath.Join(folder, "state.jsonl")), node.View())
			checkStore(t, filepath.Join(folder, "store"), node.View())
			checkModelFiles(t, filepath.Join(folder, "models"))
			for _, backup := range glob(t, filepath.Join(folder, "backups/*")) {
				checkBackup(t, backup, node)
			}
		})
	}
}

// Only the newest format may be one that no release has written yet.
func TestEveryReleasedFormatHasABackup(t *testing.T) {
	t.Parallel()
	hasBackup := map[int]bool{}
	for _, path := range glob(t, "testdata/*.zip") {
		archive, err := zip.OpenReader(path)
		must(t, err)
		for _, file := range archive.File {
			if filepath.Dir(file.Name) != "backups" {
				continue
			}
			packed, err := file.Open()
			must(t, err)
			var header struct{ Version int }
			must(t, json.NewDecoder(bytes.NewReader(gunzip(t, packed))).Decode(&header))
			hasBackup[header.Version] = true
		}
		must(t, archive.Close())
	}
	for format := 1; format < registry.NewestCommandVersion(); format++ {
		if !hasBackup[format] {
			t.Errorf("no archive has a backup of format %d: add one of the release that wrote it", format)
		}
	}
}

// openCoordinator returns a cluster of one that has applied the whole log in a data folder.
func openCoordinator(t *testing.T, folder string) *raftnode.Node {
	t.Helper()
	node, err := raftnode.Open(raftnode.Config{ID: "a", DataDir: folder})
	must(t, err)
	t.Cleanup(func() { must(t, node.Close()) })
	for isLeading, changed := node.Leading(); !isLeading; isLeading, changed = node.Leading() {
		<-changed
	}
	must(t, node.Barrier(t.Context()))
	return node
}

func checkBackup(t *testing.T, path string, node *raftnode.Node) {
	t.Helper()
	name := filepath.Base(path)
	text := gunzip(t, bytes.NewReader(readFile(t, path)))
	view, err := registry.ReadBackup(bytes.NewReader(text))
	must(t, err)
	checkState(t, name, text, view)

	_, err = node.Restore(t.Context(), bytes.NewReader(text), true)
	must(t, err)
	if node.View().Content() != view.Content() {
		t.Errorf("restoring %s gives other results than it has", name)
	}
}

// checkState fails unless a view has every value of a snapshot. It may have more fields.
func checkState(t *testing.T, name string, snapshot []byte, view registry.View) {
	t.Helper()
	var now bytes.Buffer
	must(t, view.WriteSnapshot(&now))
	if len(view.Sweeps) == 0 || view.Records.Len() == 0 {
		t.Errorf("%s has no results", name)
	}
	checkValues(t, name, groupLines(t, snapshot), groupLines(t, now.Bytes()))
}

// groupLines returns a snapshot as one JSON object, with a list for each kind of line and for each field of the header.
// It leaves out the format's number and the checksum, which say only how the state was written down.
func groupLines(t *testing.T, snapshot []byte) []byte {
	t.Helper()
	byKind := map[string][]json.RawMessage{}
	for line := range bytes.Lines(snapshot) {
		var fields map[string]json.RawMessage
		must(t, json.Unmarshal(line, &fields))
		for kind, value := range fields {
			byKind[kind] = append(byKind[kind], value)
		}
	}
	delete(byKind, "version")
	delete(byKind, "end")
	return marshal(t, byKind)
}

// checkStore reads each memory model that the registry names, and the traces that were kept.
func checkStore(t *testing.T, folder string, view registry.View) {
	t.Helper()
	driver, err := dir.New(folder)
	must(t, err)
	store := trace.NewStore(driver)
	for _, program := range view.Programs {
		if program.Digest == "" {
			continue
		}
		text, err := store.GetProgram(t.Context(), program.Digest)
		must(t, err)
		var family allocator.Family
		must(t, json.Unmarshal(text, &family))
		name := fmt.Sprint("the memory model ", program.Digest)
		checkValues(t, name, inflateSteps(t, text), inflateSteps(t, marshal(t, &family)))
	}
	for stored, err := range store.List(t.Context()) {
		must(t, err)
		events, _, err := store.GetTrace(t.Context(), stored.Digest)
		must(t, err)
		if want := countEvents(view, stored.Digest); len(events) != want {
			t.Errorf("trace %s has %d events, and its run recorded %d", stored.Digest, len(events), want)
		}
	}
}

// countEvents returns how many events the registry knows a trace to have, or -1 if no run has that trace.
func countEvents(view registry.View, digest proto.Digest) int {
	for _, record := range view.Records.All() {
		for _, run := range record.Runs {
			if run.Trace != nil && run.Trace.Digest == digest {
				return int(run.Trace.Events)
			}
		}
	}
	return -1
}

func checkModelFiles(t *testing.T, folder string) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(folder, "*"))
	must(t, err)
	for _, path := range paths {
		text := readFile(t, path)
		model, err := memorymodel.Read(bytes.NewReader(text), path)
		must(t, err)
		checkValues(t, filepath.Base(path), inflateSteps(t, text), inflateSteps(t, marshal(t, model)))
	}
}

var packedSteps = regexp.MustCompile(`"steps": ?"[^"]*"`)

// inflateSteps unpacks the steps in a memory model's JSON, since each release of Go may deflate them differently.
func inflateSteps(t *testing.T, model []byte) []byte {
	t.Helper()
	return packedSteps.ReplaceAllFunc(model, func(field []byte) []byte {
		var piece struct{ Steps []byte }
		must(t, json.Unmarshal(fmt.Appendf(nil, "{%s}", field), &piece))
		steps, err := io.ReadAll(flate.NewReader(bytes.NewReader(piece.Steps)))
		must(t, err)
		return fmt.Appendf(nil, `"steps":"%x"`, steps)
	})
}

func checkValues(t *testing.T, name string, stored, read []byte) {
	t.Helper()
	if lost := wiretest.ListLost(t, stored, read); len(lost) > 0 {
		t.Errorf("of %s, these are lost or have changed: %v", name, lost)
	}
}

func unpack(t *testing.T, path string) string {
	t.Helper()
	archive, err := zip.OpenReader(path)
	must(t, err)
	folder := t.TempDir()
	must(t, os.CopyFS(folder, archive))
	must(t, archive.Close())
	return folder
}

// glob fails if no file matches.
func glob(t *testing.T, pattern string) []string {
	t.Helper()
	paths, err := filepath.Glob(pattern)
	if len(paths) == 0 {
		t.Fatalf("no file matches %s: %v", pattern, err)
	}
	return paths
}

func gunzip(t *testing.T, packed io.Reader) []byte {
	t.Helper()
	reader, err := gzip.NewReader(packed)
	must(t, err)
	text, err := io.ReadAll(reader)
	must(t, err)
	return text
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return text
}

func marshal(t *testing.T, value any) []byte {
	t.Helper()
	text, err := json.Marshal(value)
	must(t, err)
	return text
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
