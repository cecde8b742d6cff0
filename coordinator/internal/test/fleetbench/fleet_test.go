//go:build long

package fleetbench

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// fleet is one coordinator, its queue and its agents.
type fleet struct {
	b                  *testing.B
	coordinator, queue int // process ids
	url                string
	client             *api.Client
	agents             *agents
}

func startFleet(b *testing.B, program string, play job) *fleet {
	f, traces, data := &fleet{b: b}, b.TempDir(), b.TempDir()
	var queue string
	f.queue, queue = startQueue(b, program)
	f.url = "http://" + freeAddress(b)
	config := filepath.Join(data, "fleet.yaml")
	must(b, os.WriteFile(config, fmt.Appendf(nil, `apiVersion: oomfleet/v1
queue: {url: %q}
traces: {dir: %q}
coordinators: [{id: a, raft: %q, api: %q, data_dir: %q}]
`, queue, traces, freeAddress(b), f.url, filepath.Join(data, "a")), 0o600))
	f.coordinator, _ = start(b, program, "coordinator", "--config", config, "--child")
	var err error
	f.client, err = api.NewClient(f.url)
	must(b, err)
	f.client.AllowUntrusted()
	if !within(time.Minute, 100*time.Millisecond, func() bool {
		list, err := f.client.Sweeps(b.Context())
		return err == nil && list.Role == "leader"
	}) {
		b.Fatal("the coordinator does not lead")
	}
	f.agents = startAgents(b, queue, traces, play)
	return f
}

// within reports whether something came true in time.
func within(limit, every time.Duration, is func() bool) bool {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for began := time.Now(); !is(); <-tick.C {
		if time.Since(began) > limit {
			return false
		}
	}
	return true
}

// usage is processor time.
type usage struct{ coordinator, queue, agents time.Duration }

func (f *fleet) usedSince(u usage) usage {
	return usage{processorTime(f.b, f.coordinator) - u.coordinator, processorTime(f.b, f.queue) - u.queue, processorTime(f.b, os.Getpid()) - u.agents}
}

func (f *fleet) sweep(l load, window time.Duration) (r result) {
	b, before, began := f.b, f.usedSince(usage{}), time.Now()
	reply, err := f.client.Submit(b.Context(), api.Submission{Source: l.matrix(), Origin: proto.OriginSimulated})
	must(b, err)
	var now registry.Summary
	settled := func() bool {
		list, err := f.client.Sweeps(b.Context())
		must(b, err)
		now = list.Sweeps[0]
		return now.State == registry.SweepSettled
	}
	// Nobody asks before the runs are made: what asking costs is no part of a cell.
	within(window, 100*time.Millisecond, func() bool { return b.Failed() || f.agents.probes.Load() >= int64(2*reply.New) && settled() })
	r.usage, r.took, r.peakMiB = f.usedSince(before), time.Since(began), peakMiB(b, f.coordinator)
	runs := f.runs()
	if r.cells, r.cut = float64(reply.New), !settled(); r.cut {
		r.cells = runs / 2
		_, err := f.client.Cancel(b.Context(), reply.Matrix.ID)
		must(b, err)
	}
	if now.Counts.Certified != now.Counts.Settled() {
		b.Fatalf("cells have settled that are not certified: %+v", now.Counts)
	}
	return r
}

func (f *fleet) get(path string) string {
	answer, err := http.Get(f.url + path)
	must(f.b, err)
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	must(f.b, err)
	return string(text)
}

// runs is how many results the coordinator has taken in.
func (f *fleet) runs() (sum float64) {
	for line := range strings.Lines(f.get("/metrics")) {
		if strings.HasPrefix(line, "oomfleet_results_total{") {
			n, err := strconv.ParseFloat(strings.Fields(line)[1], 64)
			must(f.b, err)
			sum += n
		}
	}
	return sum
}

// rest waits, for a while, until the coordinator has done what the sweep left behind.
func (f *fleet) rest() {
	var last time.Duration
	within(10*time.Second, 300*time.Millisecond, func() bool {
		before := last
		last = processorTime(f.b, f.coordinator)
		return last == before
	})
}
