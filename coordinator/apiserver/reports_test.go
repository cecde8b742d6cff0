package apiserver_test

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// reportFleet is a secured leader and follower that know the workload esmfold.
type reportFleet struct {
	*cluster
	leader, follower string
	tokens           map[string]string
	log              *syncBuffer
}

func newReportFleet(t *testing.T) *reportFleet {
	f := &reportFleet{cluster: newCluster(t), tokens: map[string]string{}, log: &syncBuffer{}}
	keys := keyring{path: filepath.Join(t.TempDir(), "tokens")}
	var lines []string
	for name, role := range map[string]apiserver.Role{"jobs": apiserver.RoleJob, "reader": apiserver.RoleRead} {
		token, holder, err := apiserver.NewToken(name, role, time.Time{})
		if err != nil {
			t.Fatal(err)
		}
		f.tokens[name] = token.Reveal()
		lines = append(lines, holder.Line())
	}
	keys.store(t, strings.Join(lines, "\n"))
	f.leader = f.serveSecured("n1", keys.path)
	f.follower = f.serveSecured("n2", keys.path)
	f.addSweep("first", proto.OriginMeasured, cell(128))
	return f
}

func (f *reportFleet) serveSecured(id, tokenFile string) string {
	node := replica{f.cluster, id}
	deps := coordinator.Deps{Registry: node, Queue: f.queue, Traces: f.traces}
	service, err := coordinator.New(coordinator.Config{}, deps)
	if err != nil {
		f.Fatal(err)
	}
	tokens, err := apiserver.OpenTokens(tokenFile, nil)
	if err != nil {
		f.Fatal(err)
	}
	metrics := prometheus.NewRegistry()
	handler, err := apiserver.New(apiserver.Deps{ID: id, Sweeps: service, Registry: node, Traces: f.traces,
		Agents: f.queue,
		Tokens: tokens, Counters: metrics, Metrics: promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}),
		Log: slog.New(slog.NewTextHandler(f.log, nil))})
	if err != nil {
		f.Fatal(err)
	}
	server := httptest.NewServer(handler)
	f.Cleanup(server.Close)
	member := registry.Member{ID: id, API: server.URL, CommandVersion: registry.CommandVersion}
	f.apply(registry.Command{SetMember: &registry.SetMember{Member: member}})
	return server.URL
}

func (f *reportFleet) ask(token, method, url, body string) rawAnswer {
	header := http.Header{"Authorization": {"Bearer " + f.tokens[token]}, "Content-Type": {"application/json"}}
	return f.requestWith(header, method, url, body)
}

func (f *reportFleet) metrics() string { return f.ask("reader", "GET", f.leader+"/metrics", "").body }

func reportOf(workload, outcome, more string) string {
	const form = `{"question": {"workload": %q, "seq_len": 128, "batch": 1}, "outcome": %q,
		"cap_bytes": 1000, "peak_allocated_bytes": 850%s}`
	return fmt.Sprintf(form, workload, outcome, more)
}

func TestJobTokenReportsThroughAFollower(t *testing.T) {
	f := newReportFleet(t)
	const zero = `oomfleet_job_reports_total{outcome="out_of_memory",workload="esmfold"} 0`
	if !strings.Contains(f.metrics(), zero) {
		t.Errorf("a first failure would show no increase:\n%s", f.metrics())
	}
	before := f.machine.View().AppliedIndex
	for _, outcome := range []string{"passed", "passed", "failed", "out_of_memory"} {
		if got := f.ask("jobs", "POST", f.follower+"/v1/reports", reportOf("esmfold", outcome, "")); got.status != 200 {
			t.Fatalf("%+v", got)
		}
	}
	for _, line := range []string{
		`oomfleet_job_reports_total{outcome="passed",workload="esmfold"} 2`,
		`oomfleet_job_reports_total{outcome="out_of_memory",workload="esmfold"} 1`,
		`oomfleet_job_peak_to_cap_ratio_bucket{workload="esmfold",le="0.8"} 0`,
		`oomfleet_job_peak_to_cap_ratio_bucket{workload="esmfold",le="0.9"} 2`,
	} {
		if !strings.Contains(f.metrics(), line+"\n") {
			t.Errorf("the metrics lack %s", line)
		}
	}
	if log := f.log.String(); strings.Count(log, "msg=audit") != 1 || !strings.Contains(log, "token=jobs") {
		t.Errorf("only the report of trouble should have an audit line:\n%s", log)
	}
	if after := f.machine.View().AppliedIndex; after != before {
		t.Errorf("taking reports wrote %d entries to the raft log", after-before)
	}
}

func TestRolesOfReports(t *testing.T) {
	f := newReportFleet(t)
	f.ask("reader", "POST", f.follower+"/v1/reports", reportOf("esmfold", "passed", "")).
		wantProblem(t, 403, api.CodeForbidden, "needs the role job")
	matrix, _ := json.Marshal(api.Submission{Source: source("[128]", "580.1"), Origin: proto.OriginMeasured})
	for _, path := range []string{"/v1/sweeps", "/v1/sweeps/first/cancel", "/v1/checks", "/v1/reports/../sweeps"} {
		f.ask("jobs", "POST", f.follower+path, string(matrix)).
			wantProblem(t, 403, api.CodeForbidden, "role job may not")
	}
	if got := f.ask("jobs", "GET", f.follower+"/v1/coefficients", ""); got.status != 200 {
		t.Errorf("a job token cannot read formulas: %+v", got)
	}
}

func TestBadReportsLeaveNoTrace(t *testing.T) {
	f := newReportFleet(t)
	before := f.metrics()
	for _, server := range []string{f.leader, f.follower} {
		for body, status := range map[string]int{
			reportOf("nosuch", "passed", ""):                                          404,
			reportOf("esmfold", "exploded", ""):                                       422,
			reportOf("esmfold", "passed", `, "command": "python job.py"`):             422,
			reportOf("esmfold", "passed", `, "host": "a\u001b[2J"`):                   422,
			reportOf("esmfold", "passed", `, "host": "`+strings.Repeat("a", 300)+`"`): 422,
			reportOf("esmfold", "passed", strings.Repeat(" ", 5000)):                  413,
			strings.Replace(reportOf("esmfold", "passed", ""), "1000", "0", 1):        422,
			strings.Replace(reportOf("esmfold", "passed", ""), "128", "-1", 1):        422,
			"[": 400,
		} {
			if got := f.ask("jobs", "POST", server+"/v1/reports", body); got.status != status {
				t.Errorf("%.200s: want %d, got %+v", body, status, got)
			}
		}
	}
	if after := f.metrics(); after != before {
		t.Errorf("the metrics were\n%s\nand are\n%s", before, after)
	}
}

func TestAFloodOfReportsIsRefused(t *testing.T) {
	f := newReportFleet(t)
	got := rawAnswer{}
	for sent := 0; sent < 50_000 && got.status != http.StatusTooManyRequests; sent++ {
		got = f.ask("jobs", "POST", f.leader+"/v1/reports", "")
	}
	got.wantProblem(t, http.StatusTooManyRequests, api.CodeTooMany, "too many reports")
	if got := f.ask("jobs", "GET", f.leader+"/v1/coefficients", ""); got.status != 200 {
		t.Errorf("the token can no longer read: %+v", got)
	}
}
