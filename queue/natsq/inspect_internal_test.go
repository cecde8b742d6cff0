package natsq

import (
	"fmt"
	"slices"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/oomfleet/oomfleet/queue"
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
		for _, f := range judgeQueue(c.servers, c.streams, c.copies) {
			got += fmt.Sprintf("%s %s;", f.Kind, f.Subject)
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
