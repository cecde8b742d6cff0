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

// The report has all that a status shows, but for the quotas. A fleet that gives none still gets its status shown.
func TestStatusAsksOnlyForTheReportTheStandingAndQuotas(t *testing.T) {
	var asked atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/standing") {
			refuseStanding(w, r)
			return
		}
		if r.URL.Path != "/v1/quota" {
			asked.Add(1)
		}
		report := aSweep()
		report.Runs = proto.RunProgress{Done: 8, Left: 4, SecondsLeft: 3600}
		w.Header().Set("Content-Type", "application/json")
		_ = cli.WriteJSON(w, report) // the command hangs up on its other quotas once one has failed
	}))
	defer server.Close()
	stdout, stderr, code := fleetctl(t, "matrix", "status", "nightly-2794c5ed", "--server", server.URL)
	isShown := strings.Contains(stdout, "8 of about 12 runs done. About 60 min left.\nNote: ")
	if code != exitcode.OK || stderr != "" || asked.Load() != 1 {
		t.Errorf("exit %d after %d requests: %s", code, asked.Load(), stderr)
	}
	if !isShown || strings.Contains(stdout, "Trusted") {
		t.Error(stdout)
	}
}
