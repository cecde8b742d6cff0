package apiserver_test

import (
	"bufio"
	"net/http"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// TestEventSourceMissesNothing: a browser's EventSource comes back with the last
// id that it was sent and nothing else. Where the line is cut before the first
// change, that is the id of hello.
func TestEventSourceMissesNothing(t *testing.T) {
	c := newCluster(t)
	c.watch = quick()
	server := c.serve("n1", nil)
	c.addSweep("before", proto.OriginMeasured, cell(64))
	// read returns the fields of the first event of a kind.
	read := func(lastID, kind string) map[string]string {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL+"/v1/watch?kinds=sweeps", nil)
		if err != nil {
			t.Fatal(err)
		}
		if lastID != "" {
			req.Header.Set("Last-Event-ID", lastID)
		}
		answer, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		event := map[string]string{}
		for lines := bufio.NewScanner(answer.Body); lines.Scan(); {
			name, value, ok := strings.Cut(lines.Text(), ": ")
			switch {
			case ok:
				event[name] = value
			case event["event"] == kind:
				return event
			default:
				event = map[string]string{}
			}
		}
		t.Fatalf("the stream ended without %s", kind)
		return nil
	}
	id := read("", "hello")["id"]
	c.addSweep("meanwhile", proto.OriginMeasured, cell(128))
	if got := read(id, "sweeps"); !strings.Contains(got["data"], `"meanwhile"`) {
		t.Errorf("after id %q came %v", id, got)
	}
	if again := read(id, "hello")["id"]; again != id { // not the newest, which would pass the change over
		t.Errorf("a stream from %s on begins with the id %s", id, again)
	}
}
