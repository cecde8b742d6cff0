package trace_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
	"github.com/parquet-go/parquet-go"
)

func checkStacksAreKept(t *testing.T, r *trace.Recording) {
	t.Helper()
	var file bytes.Buffer
	path := filepath.Join(t.TempDir(), "run.parquet")
	if err := errors.Join(r.Encode(&file), os.WriteFile(path, file.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	back, err := trace.Open(path, trace.MostUsed)
	if err != nil || !back.HasStacks() || !reflect.DeepEqual(back.Events, r.Events) {
		t.Fatalf("stacks or events were lost: %v", err)
	}
	for i := range r.Events {
		if !reflect.DeepEqual(back.SiteAt(i), r.SiteAt(i)) {
			t.Fatalf("event %d has %v, want %v", i, back.SiteAt(i).Frames(), r.SiteAt(i).Frames())
		}
	}
}

func TestTraceFilesKeepStacks(t *testing.T) {
	for _, name := range []string{"gpt2-256-oom3000", "gpt2-256-late", "gpt2-256-ring", "graphed-128"} {
		r, err := trace.Open("snapshot/testdata/"+name+".pickle.gz", trace.MostUsed)
		if err != nil {
			t.Fatal(err)
		}
		checkStacksAreKept(t, r)
	}
}

func TestStacksLargerThanFooterAndPageHeader(t *testing.T) {
	r, table := &trace.Recording{}, snapshot.NewStackTable()
	var sites []*snapshot.Site
	for i := range 20 {
		var frames []snapshot.Frame
		for line := range int64(900) {
			frames = append(frames, snapshot.Frame{File: "a\"\n.py", Line: line, Function: fmt.Sprint(strings.Repeat("f", 300), i)})
		}
		r.Events, sites = append(r.Events, allocator.Event{Action: allocator.OOM, Size: 512}), append(sites, table.Add(frames))
	}
	r.SetSites(sites)
	checkStacksAreKept(t, r)
}

func TestBrokenStacksAreRefused(t *testing.T) {
	type row struct {
		Action string `parquet:"action"`
		Addr   int64  `parquet:"addr"`
		Size   int64  `parquet:"size"`
		Stream int64  `parquet:"stream"`
		ID     int64  `parquet:"python_stack_id"`
		Stack  string `parquet:"python_stack"`
	}
	path := filepath.Join(t.TempDir(), "run.parquet")
	if err := parquet.WriteFile(path, []row{{Action: "alloc", ID: 1, Stack: "[{"}}); err != nil {
		t.Fatal(err)
	}
	if _, err := trace.Open(path, trace.MostUsed); !errors.Is(err, trace.ErrFormat) || !strings.Contains(err.Error(), "python_stack") {
		t.Error(err)
	}
}
