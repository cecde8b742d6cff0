package setup

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
)

func TestSinglePointsOfFailure(t *testing.T) {
	const cluster, s3 = "tls://n1:4222, tls://n2:4222,tls://n3:4222", "https://s3.example"
	for _, c := range []struct{ hosts, queue, traces, want string }{
		{"a b c", cluster, s3, ""},
		{"a a b b c", cluster, s3, ""},
		{"a", cluster, s3, "while a coordinator is down"},
		{"a b a", cluster, s3, "stops while a is down"},
		{"127.0.0.1 127.0.0.2 localhost", cluster, s3, "stops while localhost is down"},
		{"a b c", "tls://n1:1,tls://n1:2,tls://n2:1", s3, "wait while n1 is down"},
		{"a b c", cluster, "https://a:7070", "the trace store is on a"},
	} {
		fleet := &config.Fleet{Queue: config.Queue{URL: c.queue}, Traces: config.Traces{URL: c.traces}}
		for host := range strings.FieldsSeq(c.hosts) {
			fleet.Coordinators = append(fleet.Coordinators, config.Coordinator{Raft: host + ":7300"})
		}
		got := singlePointsOfFailure(fleet)
		if len(got) != min(1, len(c.want)) || !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
