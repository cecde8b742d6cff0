//go:build long

package jobwatch

import (
	"syscall"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/test/torchtest"
	"github.com/oomfleet/oomfleet/proto"
)

// looksPerMinute follows from agent.DefaultWatchEvery.
const looksPerMinute = 3

// BenchmarkWatching measures what an idle agent spends on a job that imports transformers. Each look makes one stat
// call for each file, package and folder of the search path, and opens nothing; strace -f -c -e trace=%file shows that.
func BenchmarkWatching(b *testing.B) {
	h := newHost(b, map[string]string{
		"job.py":        "import json, model; json.load(open('settings.json'))",
		"model.py":      "from transformers import EsmForProteinFolding",
		"settings.json": "{}",
	})
	h.place.SearchPath = nil
	used := h.run(torchtest.Python(b), "job.py")
	h.place.SearchPath = used.SearchPath
	parts := used.Parts.Sorted()
	if used.Parts["package transformers"] == "" {
		b.Fatalf("the parts are %v", used.Parts)
	}
	before := processorTime(b)
	for b.Loop() {
		if changed := h.reader.Values(h.place, parts).ChangedSince(used.Parts); len(changed) > 0 {
			b.Fatalf("%v have changed", changed)
		}
	}
	perLook := (processorTime(b) - before).Seconds() / float64(b.N)
	b.ReportMetric(perLook*looksPerMinute*1e6, "cpu-µs/min")
	b.ReportMetric(float64(countKind(parts, proto.PartFile)), "files")
	b.ReportMetric(float64(countKind(parts, proto.PartPackage)), "packages")
}

func countKind(parts []proto.Part, want proto.PartKind) (count int) {
	for _, part := range parts {
		if kind, _ := part.Split(); kind == want {
			count++
		}
	}
	return count
}

func processorTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
