package api_test

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestSeveralProcessesRaiseAFindingDuringAnUpgrade(t *testing.T) {
	const (
		several = `, "host": "node-7", "several_processes": true`
		finding = "esmfold: jobs ran several processes on one share of a GPU on node-7 (token jobs)"
	)
	f := newReportFleet(t)
	older := registry.Member{ID: "n1", API: f.leader, CommandVersion: 9}
	f.apply(registry.Command{SetMember: &registry.SetMember{Member: older}})
	hasFinding := func(url string) bool { return strings.Contains(f.ask("reader", "GET", url, "").body, finding) }

	for body, want := range map[string]int{
		reportOf("esmfold", "exploded", several):                         422,
		reportOf("esmfold", "passed", several+`, "command": "python"`):   422,
		reportOf("esmfold", "passed", several+strings.Repeat(" ", 5000)): 413,
	} {
		if got := f.ask("jobs", "POST", f.follower+"/v1/reports", body); got.status != want {
			t.Errorf("%.200s: got %+v, want status %d", body, got, want)
		}
	}
	if hasFinding(f.follower + "/v1/jobs") {
		t.Error("got a finding from reports that were refused, want none")
	}

	got := f.ask("jobs", "POST", f.follower+"/v1/reports", reportOf("esmfold", "passed", several))
	if got.status != 200 {
		t.Fatalf("got %+v, want status 200", got)
	}
	const counted = `oomfleet_job_reports_total{outcome="passed",workload="esmfold"} 1`
	if !strings.Contains(f.metrics(), counted) {
		t.Errorf("got the metrics\n%s\nwant %s", f.metrics(), counted)
	}
	if hasFinding(f.leader + "/v1/jobs") {
		t.Error("the leader was sent several_processes, want it held back")
	}
	if !hasFinding(f.leader + "/v1/health") {
		t.Errorf("got %s, want %q", f.ask("reader", "GET", f.leader+"/v1/health", "").body, finding)
	}
}
