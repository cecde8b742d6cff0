package apiserver_test

import (
	"strings"
	"testing"
)

func (f *reportFleet) wantMetrics(lines ...string) {
	f.Helper()
	metrics := f.metrics()
	for _, line := range lines {
		if !strings.Contains(metrics, "\noomfleet_"+line+"\n") {
			f.Errorf("the metrics lack %s:\n%s", line, metrics)
		}
	}
}

func TestMemoryOfJobsIsAddedUpOverTime(t *testing.T) {
	f := newReportFleet(t)
	const labels = `_total{token="jobs",workload="esmfold"} `
	f.wantMetrics("job_card_byte_seconds"+labels+"0", "jobs_out_of_memory"+labels+"0")
	for _, report := range []string{
		reportOf("esmfold", "passed", `, "duration_seconds": 10, "reserve_bytes": 1200, "card_bytes": 8000`),
		reportOf("esmfold", "out_of_memory", `, "duration_seconds": 0.5, "card_bytes": 4000`),
		reportOf("esmfold", "passed", `, "duration_seconds": 99, "gpu": "of unknown size"`),
		reportOf("esmfold", "card_full", ""), // as from an older hook
	} {
		if got := f.ask("jobs", "POST", f.follower+"/v1/reports", report); got.status != 200 {
			t.Fatalf("%+v", got)
		}
	}
	backwards := reportOf("esmfold", "passed", `, "duration_seconds": -1, "card_bytes": 1`)
	if got := f.ask("jobs", "POST", f.leader+"/v1/reports", backwards); got.status != 422 {
		t.Errorf("a negative duration: %+v", got)
	}
	f.wantMetrics("job_reserved_byte_seconds"+labels+"12500", "job_peak_byte_seconds"+labels+"8925",
		"job_card_byte_seconds"+labels+"82000", "jobs_out_of_memory"+labels+"2")
	if strings.Contains(f.metrics(), `token="reader"`) {
		t.Error("a token that cannot report has series")
	}
}

func TestUnansweredQuestionsHaveBoundedLabels(t *testing.T) {
	f := newReportFleet(t)
	f.wantMetrics(`unanswered_questions_total{reason="not_covered",workload="esmfold"} 0`)
	for _, path := range []string{"?seq_len=9&workload=made-up", "/stream/1..9?workload=made-up-too", "?seq_len=9"} {
		f.ask("reader", "GET", f.leader+"/v1/quota"+path, "")
	}
	f.wantMetrics(`unanswered_questions_total{reason="not_covered",workload=""} 2`,
		`unanswered_questions_total{reason="not_covered",workload="esmfold"} 1`)
}
