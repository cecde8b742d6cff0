package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

// TestStatusIsOneRequest: the report has all that a status shows.
func TestStatusIsOneRequest(t *testing.T) {
	var asked atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked.Add(1)
		report := aSweep()
		report.Runs = proto.RunProgress{Done: 8, Left: 4, SecondsLeft: 3600}
		w.Header().Set("Content-Type", "application/json")
		if err := cli.WriteJSON(w, report); err != nil {
			t.Error(err)
		}
	}))
	defer server.Close()
	stdout, stderr, code := fleetctl(t, "matrix", "status", "nightly-2794c5ed", "--server", server.URL)
	if code != exitcode.OK || stderr != "" || asked.Load() != 1 || !strings.Contains(stdout, "8 of about 12 runs done, about 60 min left") {
		t.Errorf("exit %d after %d requests: %s%s", code, asked.Load(), stdout, stderr)
	}
}
