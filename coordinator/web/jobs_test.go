package web_test

import (
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestJobsShowsReportsAsText(t *testing.T) {
	n := newNode(t, false)
	n.shows("/jobs", "has measured no job yet")
	n.sweep("first", cell(128))
	n.shows("/jobs", "esmfold", "simulated", "No job has reported")

	const host = `</title><script>alert("x")</script>`
	for _, outcome := range []jobreport.Outcome{jobreport.Passed, jobreport.Passed, jobreport.OutOfMemory} {
		report := api.JobReport{Question: apiserver.JobQuestion{Workload: "esmfold", SeqLen: 128, Batch: 1},
			Cap: 1000 * proto.MiB, Peak: 900 * proto.MiB, Outcome: outcome, Host: host}
		if err := n.client().Report(t.Context(), report); err != nil {
			t.Fatal(err)
		}
	}
	full := registry.Suspicion{ID: "full", Kind: registry.SuspectFullCard, Origin: proto.OriginSimulated,
		Cell: cell(128), Reports: 1, Hosts: []string{host}, First: time.Now(), Last: time.Now()}
	n.apply(registry.Command{UpdateSuspicions: &registry.UpdateSuspicions{Put: []registry.Suspicion{full}}})

	jobs := n.shows("/jobs", "found the card full", "last 3 reports: 2 passed, 1 hit the cap", "90.0 %",
		"passed on &lt;/title&gt;", "tensors 900 MiB, cap 1000 MiB")
	health := n.shows("/health", "found the card full", "&lt;script&gt;")
	if strings.Contains(jobs+health, "<script>alert") {
		t.Error("a host's name became markup")
	}
}
