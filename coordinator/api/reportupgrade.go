package api

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobstatus"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// holdBackNewerFields takes several_processes out of a job report while any coordinator is older than 0.11.0. Such a
// leader would refuse the report, and the registry cannot store its suspicion yet. So this coordinator keeps that
// itself, and the others hear of the finding when they ask for its health.
//
// Call finish once the report has been answered. Only one that the leader has counted is kept.
func (s *server) holdBackNewerFields(w *response, r *http.Request) (finish func()) {
	nothing := func() {}
	if !isReport(r) {
		return nothing
	}
	view := s.Registry.View()
	if view.CanStore(registry.FeatureSeveralProcesses) {
		return nothing
	}
	// Whoever reads the body next meets the same error, or finds it too long.
	body, _ := io.ReadAll(io.LimitReader(r.Body, jobreport.MaxBytes+1))
	var report JobReport
	var fields map[string]json.RawMessage
	isReadable := json.Unmarshal(body, &report) == nil && json.Unmarshal(body, &fields) == nil
	if isReadable && len(body) <= jobreport.MaxBytes {
		delete(fields, "several_processes")
		body, _ = json.Marshal(fields) // it has just been decoded
		r.ContentLength = int64(len(body))
	}
	r.Body = io.NopCloser(io.MultiReader(bytes.NewReader(body), r.Body))
	if !report.SeveralProcesses {
		return nothing
	}
	return func() {
		q := &report.Question
		origin, isKnown := s.index().Open(view).FindOrigin(q.Workload, q.Origin)
		if w.status == http.StatusOK && isKnown {
			q.Origin = origin
			s.heldReports.Add(report, tokenName(r.Context()), time.Now().UTC())
		}
	}
}

func (s *server) listHeldInquiries() []jobstatus.Inquiry {
	return lists.Map(s.heldReports.List(time.Now()), func(held *registry.Suspicion) jobstatus.Inquiry {
		return jobstatus.Inquiry{Suspicion: held, Stage: jobstatus.Reported}
	})
}
