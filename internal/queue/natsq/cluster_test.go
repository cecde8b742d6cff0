package natsq_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	natsd "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/oomfleet/oomfleet/internal/base/freeport"
	"github.com/oomfleet/oomfleet/internal/bundled/natsserver"
	"github.com/oomfleet/oomfleet/internal/queue/natsq"
)

// clusterOf runs three NATS servers as one cluster, as an operator would give us.
func clusterOf(t *testing.T) (servers map[string]*natsd.Server, urls string) {
	t.Helper()
	var routes []*url.URL
	var ports []int
	for range 3 {
		address, err := freeport.Address()
		if err != nil {
			t.Fatal(err)
		}
		ports = append(ports, int(netip.MustParseAddrPort(address).Port()))
		routes = append(routes, &url.URL{Scheme: "nats", Host: address})
	}
	servers = map[string]*natsd.Server{}
	var all []string
	for i, port := range ports {
		name := fmt.Sprintf("s%d", i)
		s, err := natsd.NewServer(&natsd.Options{ServerName: name, Host: "127.0.0.1", Port: natsd.RANDOM_PORT, JetStream: true, StoreDir: t.TempDir(),
			NoSigs: true, NoLog: true, Routes: routes, Cluster: natsd.ClusterOpts{Name: "theirs", Host: "127.0.0.1", Port: port}})
		if err != nil {
			t.Fatal(err)
		}
		s.Start()
		t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
		if !s.ReadyForConnections(patience) {
			t.Fatal("not ready")
		}
		servers[name] = s
		all = append(all, s.ClientURL())
	}
	return servers, strings.Join(all, ",")
}

// awaitCopies returns the stream of tasks once the queue has no warning and all copies are current.
func awaitCopies(t *testing.T, q *natsq.Queue, js jetstream.JetStream) *jetstream.StreamInfo {
	ctx := within(t, patience)
	for tick := time.Tick(50 * time.Millisecond); ; <-tick {
		warnings := q.Warnings(ctx)
		if info := copiedThreeTimes(ctx, js); info != nil && len(warnings) == 0 {
			return info
		}
		if ctx.Err() != nil {
			t.Fatalf("the streams and the consumer do not get three copies: %q", warnings)
		}
	}
}

// copiedThreeTimes returns the stream of tasks once it and its consumer have three current copies.
func copiedThreeTimes(ctx context.Context, js jetstream.JetStream) *jetstream.StreamInfo {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	current := func(c *jetstream.ClusterInfo) bool {
		return c != nil && len(c.Replicas) == 2 && c.Replicas[0].Current && c.Replicas[1].Current
	}
	s, err := js.Stream(ctx, natsq.TasksStream)
	if err != nil || !current(s.CachedInfo().Cluster) {
		return nil
	}
	if consumer := <-s.ListConsumers(ctx).Info(); consumer == nil || !current(consumer.Cluster) {
		return nil
	}
	return s.CachedInfo()
}

// TestConsumerWithoutLeaderIsRemoved: its only copy was on a server that died, while its stream has three.
func TestConsumerWithoutLeaderIsRemoved(t *testing.T) {
	t.Parallel()
	servers, urls := clusterOf(t)
	ctx := within(t, patience)
	q, err := natsq.OpenInBackground(ctx, natsq.Config{URL: urls})
	if err != nil {
		t.Fatal(err)
	}
	defer q.Close()
	until := func(what string, try func(context.Context) error) {
		t.Helper()
		for tick := time.Tick(100 * time.Millisecond); ; <-tick {
			short, cancel := context.WithTimeout(ctx, 7*time.Second)
			err := try(short)
			cancel()
			if err == nil {
				return
			}
			if ctx.Err() != nil {
				t.Fatalf("%s: %v", what, err)
			}
		}
	}
	var s jetstream.Stream
	var single jetstream.Consumer
	until("create", func(ctx context.Context) (err error) {
		if s, err = q.JetStream().CreateStream(ctx, jetstream.StreamConfig{Name: "copied", Replicas: 3}); err == nil {
			single, err = s.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "single", Replicas: 1})
		}
		return err
	})
	servers[single.CachedInfo().Cluster.Leader].Shutdown()
	until("remove", func(ctx context.Context) error {
		if err := q.LookUpAfterElection(ctx, s, "single"); !errors.Is(err, jetstream.ErrConsumerNotFound) {
			return fmt.Errorf("the consumer is still there: %v", err)
		}
		return nil
	})
}

// TestCanary: nothing of it stays, also of one that was broken off, and a server
// that does not do what tasks need is told at the start.
//
// Fault: a server that does not do what tasks need. Then: a canary goes through it at the start,
// and the sentence says what was refused.
func TestCanary(t *testing.T) {
	at := server(t, natsserver.Config{})
	q := open(t, natsq.Config{URL: at})
	nc, err := nats.Connect(at, nats.Timeout(patience))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	// Many start at once, and leave each other's alone.
	var wait sync.WaitGroup
	for i := range 5 {
		other := open(t, natsq.Config{URL: at, Name: fmt.Sprint("coordinator-", i)})
		wait.Go(func() {
			for range 10 {
				if err := other.Canary(t.Context()); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for range 10 {
		if err := q.Canary(t.Context()); err != nil {
			t.Error(err)
		}
	}
	wait.Wait()
	s, err := js.Stream(t.Context(), natsq.TasksStream)
	if err != nil {
		t.Fatal(err)
	}
	if n := s.CachedInfo().State.Msgs; n != 0 {
		t.Errorf("%d messages stay in the queue", n)
	}
	// One that was broken off is not in the way of the next.
	left := fmt.Sprintf("oomfleet.task.canary.%x", sha256.Sum256([]byte("oomfleet")))[:len("oomfleet.task.canary.")+16]
	if _, err := js.Publish(t.Context(), left, []byte("x")); err != nil {
		t.Fatal(err)
	}
	if waiting, err := q.Waiting(t.Context()); len(waiting) != 0 || err != nil {
		t.Errorf("it is taken for a task: %v, %v", waiting, err)
	}
	if err := errors.Join(q.Room(t.Context()), q.Canary(t.Context())); err != nil {
		t.Error(err)
	}
	if info, err := s.Info(t.Context()); err != nil || info.State.Msgs != 0 {
		t.Errorf("%d messages stay in the queue, %v", info.State.Msgs, err)
	}
	// An operator takes batches away after the start.
	sealed := s.CachedInfo().Config
	sealed.AllowAtomicPublish = false
	if _, err := js.UpdateStream(t.Context(), sealed); err != nil {
		t.Fatal(err)
	}
	if err := q.Canary(t.Context()); err == nil || !strings.Contains(err.Error(), "test NATS: publish") {
		t.Errorf("without batches: %v", err)
	}
}
