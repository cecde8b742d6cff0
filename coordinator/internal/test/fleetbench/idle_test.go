//go:build long

package fleetbench

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/queue/natsq"
	"github.com/oomfleet/oomfleet/proto"
)

var (
	idleAgents = flag.Int("idle-agents", 2000, "how many agents BenchmarkIdleAgents announces")
	idleFor    = flag.Duration("idle-for", 5*time.Minute, "for how long")
)

// idleFleet is a coordinator and its queue, whose agents only announce themselves.
type idleFleet struct {
	fleet
	name        string
	queueURL    string
	failedBeats atomic.Int64
	// start is where it stood before the agents came.
	start      usage
	startIndex uint64
}

func startIdleFleet(b *testing.B, name, program string) *idleFleet {
	f, data := &idleFleet{fleet: fleet{b: b, url: "http://" + freeAddress(b)}, name: name}, b.TempDir()
	f.queue, f.queueURL = startQueue(b, program)
	config := filepath.Join(data, "fleet.yaml")
	must(b, os.WriteFile(config, fmt.Appendf(nil, "{apiVersion: oomfleet/v1, queue: {url: %q}, traces: {dir: %q}, coordinators: [{id: a, raft: %q, api: %q, data_dir: %q}]}",
		f.queueURL, b.TempDir(), freeAddress(b), f.url, filepath.Join(data, "a")), 0o600))
	f.coordinator, _ = start(b, program, "coordinator", "--config", config, "--child")
	var err error
	f.client, err = api.NewClient(f.url)
	must(b, err)
	if !within(time.Minute, 100*time.Millisecond, func() bool {
		list, err := f.client.Sweeps(b.Context())
		return err == nil && list.Role == "leader" && list.AppliedIndex > 0
	}) {
		b.Fatal("the coordinator does not lead")
	}
	f.rest()
	f.start, f.startIndex = f.usedSince(usage{}), f.index()
	return f
}

func (f *idleFleet) index() uint64 {
	list, err := f.client.Sweeps(f.b.Context())
	must(f.b, err)
	return list.AppliedIndex
}

// announce sends heartbeats as often as agents do, evenly spread, until ctx ends. Fifty agents share a connection.
func (f *idleFleet) announce(ctx context.Context, wg *sync.WaitGroup) {
	const every, holds, perConnection = 5 * time.Second, 15 * time.Second, 50
	var q *natsq.Queue
	for i := range *idleAgents {
		if i%perConnection == 0 {
			next, err := natsq.Open(ctx, natsq.Config{URL: f.queueURL, Name: "bench", Agent: true})
			must(f.b, err)
			f.b.Cleanup(func() { next.Close() })
			q = next
		}
		card, q := sim.Config{Driver: drivers()[i%2], Card: i}, q
		me := proto.AgentInfo{ID: proto.AgentID(fmt.Sprintf("gpu-%016x", i)), Origin: proto.OriginSimulated, State: proto.AgentIdle, TakesChecks: true,
			Host: fmt.Sprintf("node-%03d.example.org", i/8), PID: 1000 + i, QuotaKinds: proto.QuotaKinds(), Card: proto.Card{UUID: card.UUID(), Total: sim.Total},
			Stack: proto.Stack{GPU: gpu, Driver: card.Driver, CUDA: sim.CUDA, Torch: sim.Torch, Transformers: sim.Transformers, Python: "3.12.3"}}
		wg.Go(func() {
			for wait := every * time.Duration(i) / time.Duration(*idleAgents); ; wait = every {
				select {
				case <-ctx.Done():
					return
				case <-time.After(wait):
				}
				me.SeenUnixMS = time.Now().UnixMilli()
				if err := q.Announce(ctx, me, holds); err != nil && ctx.Err() == nil {
					f.failedBeats.Add(1)
				}
			}
		})
	}
}

// BenchmarkIdleAgents measures what idle agents cost a coordinator, from before they come. With -beside, both builds run at once.
// The agents are goroutines that send real heartbeats through NATS, and do not wait for tasks.
func BenchmarkIdleAgents(b *testing.B) {
	if *fleetctl == "" {
		b.Fatal("name the program with -fleetctl")
	}
	fleets := []*idleFleet{startIdleFleet(b, "this", *fleetctl)}
	if *beside != "" {
		fleets = append(fleets, startIdleFleet(b, "other", *beside))
	}
	ctx, cancel := context.WithCancel(b.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	for _, f := range fleets {
		f.announce(ctx, &wg)
	}
	<-time.After(*idleFor)
	t := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "build\tagents\traft entries\tcoordinator s\tpeak MiB\tqueue s\tfailed heartbeats\t")
	for _, f := range fleets {
		used, peak, entries := f.usedSince(f.start), peakMiB(b, f.coordinator), f.index()-f.startIndex
		list, err := f.client.Agents(b.Context())
		must(b, err)
		fmt.Fprintf(t, "%s\t%d\t%d\t%.2f\t%d\t%.2f\t%d\t\n", f.name, len(list.Agents), entries, used.coordinator.Seconds(), peak, used.queue.Seconds(), f.failedBeats.Load())
	}
	must(b, t.Flush())
}
