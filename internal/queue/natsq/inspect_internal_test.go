package natsq

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/internal/status/health"
)

func TestEachFaultOfTheQueueIsOneFinding(t *testing.T) {
	up := func(name string) serverState { return serverState{url: "url-" + name, name: name, version: "2.12.1"} }
	dead := func(name string) serverState { return serverState{url: "url-" + name, err: ErrNoAnswer} }
	streams := func(offline string) []streamState {
		info := &jetstream.StreamInfo{Config: jetstream.StreamConfig{Replicas: 3}, Cluster: &jetstream.ClusterInfo{Leader: "a"}}
		for _, name := range []string{"b", "c"} {
			info.Cluster.Replicas = append(info.Cluster.Replicas, &jetstream.PeerInfo{Name: name, Current: true, Offline: name == offline})
		}
		return slices.Repeat([]streamState{{info: info}}, 3)
	}
	all := []serverState{up("a"), up("b"), up("c")}
	for name, c := range map[string]struct {
		servers []serverState
		streams []streamState
		copies  int
		want    string
	}{
		"healthy":                {all, streams(""), 3, ""},
		"a dead server":          {[]serverState{up("a"), up("b"), dead("c")}, streams("c"), 3, "queue_server_down url-c;"},
		"one that is not listed": {all[:1], streams("c"), 3, "queue_weak c;"},
		"one without routes":     {all, streams("b"), 3, "queue_weak b;"},
		"more copies than hosts": {all, streams(""), 5, "queue_weak copies;"},
		"all dead":               {[]serverState{dead("a"), dead("b"), dead("c")}, nil, 3, "queue_down ;"},
		"no leader":              {all, slices.Repeat([]streamState{{err: queue.ErrNoLeader}}, 3), 3, "queue_down ;"},
		"an old server":          {[]serverState{{url: "u", version: "2.11.4"}}, nil, 3, "queue_weak u;"},
	} {
		got := ""
		for _, f := range judgeQueue(c.servers, serverState{name: "a", streams: c.streams}, c.copies) {
			got += fmt.Sprintf("%s %s;", f.Kind, f.Subject)
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// The server b is cut off. It calls both others silent, with or without believing that it leads.
func TestOnlyAServerWithALeaderIsAskedAboutItsPeers(t *testing.T) {
	view := func(name, leader string, silent ...string) serverState {
		cluster := &jetstream.ClusterInfo{Leader: leader}
		for _, peer := range []string{"a", "b", "c"} {
			heard := jetstream.PeerInfo{Name: peer, Current: true, Active: time.Second}
			if slices.Contains(silent, peer) {
				heard.Active = time.Minute
			}
			if peer != leader {
				cluster.Replicas = append(cluster.Replicas, &heard)
			}
		}
		info := &jetstream.StreamInfo{Config: jetstream.StreamConfig{Replicas: 3}, Cluster: cluster}
		return serverState{name: name, version: "2.12.1", streams: slices.Repeat([]streamState{{info: info}}, 3)}
	}
	const warning = "the NATS server b answers clients, but its peers do not hear from it; " +
		"check its routes; restart it if it logs a write error"
	for _, cutOff := range []serverState{view("b", "", "a", "b", "c"), view("b", "b", "a", "c")} {
		servers := []serverState{view("a", "a", "b"), cutOff, view("c", "a", "b")}
		if found := judgeQueue(servers, servers[2], 3); len(found) != 1 || found[0].String() != warning {
			t.Errorf("through another server: %v", found)
		}
		found := judgeQueue(servers, cutOff, 3)
		if len(found) != 2 || found[0] != health.SilentQueueServerInUse("b") || found[1].String() != warning {
			t.Errorf("through that server: %v", found)
		}
	}
}

func TestOnlyJetStreamsOwnErrorMeansAFullDisk(t *testing.T) {
	for refusal, want := range map[jetstream.APIError]bool{
		{ErrorCode: codeStorageFull}: true,
		{ErrorCode: codeAccountFull}: true,
		{ErrorCode: codeStoreFailed, Description: "write 1.blk: no space left on device"}: true,
		{ErrorCode: codeStoreFailed, Description: "write 1.blk: input/output error"}:      false,
		{ErrorCode: codeIncomplete}: false,
	} {
		if got := errors.Is(publishError(&refusal), queue.ErrOutOfStorage); got != want {
			t.Errorf("%+v: out of storage is %v", refusal, got)
		}
	}
}
