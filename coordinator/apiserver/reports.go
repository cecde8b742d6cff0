package apiserver

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"golang.org/x/time/rate"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
)

// One token may send a burst of reports, as when a job on 200 nodes with 8 GPUs each ends, and then so many a second.
const (
	reportBurst      = 2000
	reportsPerSecond = 100
)

type (
	// JobQuestion is the question that the cap answered.
	JobQuestion = jobreport.Question
)

// reportLimits has a rate limit for each name of a token. A fleet without tokens has one for all.
type reportLimits struct {
	mu      sync.Mutex // guards byToken
	byToken map[string]*rate.Limiter
}

func (l *reportLimits) allow(token string, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byToken == nil {
		l.byToken = map[string]*rate.Limiter{}
	}
	if l.byToken[token] == nil {
		l.byToken[token] = rate.NewLimiter(reportsPerSecond, reportBurst)
	}
	return l.byToken[token].AllowN(now, 1)
}

func isReport(r *http.Request) bool {
	return r.Method == http.MethodPost && r.URL.Path == protocol.ReportsPath
}

// limitReports refuses a report beyond its token's rate, before it is read or forwarded.
func (s *server) limitReports(r *http.Request, holder Holder) *api.Problem {
	if !isReport(r) || s.reportLimits.allow(holder.Name, time.Now()) {
		return nil
	}
	return api.NewProblem(http.StatusTooManyRequests, api.CodeTooMany,
		"this token sends too many reports, so this one is dropped")
}

// denialsOf keeps refused reports apart in the log. Jobs without a token are common, and must not crowd out the rest.
func (s *server) denialsOf(r *http.Request) *denials {
	if isReport(r) {
		return &s.deniedReports
	}
	return &s.denied
}

func (s *server) registerReports(h huma.API) {
	operation := huma.Operation{OperationID: "report", Method: http.MethodPost, Path: protocol.ReportsPath,
		Summary: "Say how a job fared under its cap", MaxBodyBytes: jobreport.MaxBytes}
	huma.Register(h, operation, func(ctx context.Context, in *body[api.JobReport]) (*body[api.ReportReceipt], error) {
		return respond(s, api.ReportReceipt{Counted: true}, s.takeReport(ctx, in.Body))
	})
}

// takeReport runs on the leader. It only counts and remembers, so that no job waits for raft or a replay.
func (s *server) takeReport(ctx context.Context, report api.JobReport) error {
	if err := report.Validate(); err != nil {
		return api.NewProblem(http.StatusUnprocessableEntity, api.CodeBadRequest, err.Error())
	}
	q := &report.Question
	origin, isKnown := s.index().Open(s.Registry.View()).FindOrigin(q.Workload, q.Origin)
	if !isKnown {
		return api.NewProblem(http.StatusNotFound, api.CodeNotCovered,
			"the fleet has not measured this workload: check its name")
	}
	q.Origin = origin
	s.reportMetrics.count(report, tokenName(ctx))
	s.recentReports.Add(report, time.Now())
	s.Sweeps.TakeJobReport(report, tokenName(ctx))
	if report.Outcome == jobreport.OutOfMemory || report.Outcome == jobreport.CardFull {
		keepAuditLine(ctx)
	}
	return nil
}

func (s *server) index() *recommend.Index { return (*recommend.Index)(&s.subjects) }
