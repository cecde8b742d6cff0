package apiserver

import (
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
)

// streamQuery asks for a job that works through many inputs in one process.
type streamQuery struct {
	SubjectQuery
	Lengths     string `path:"lengths" doc:"lengths and ranges between commas, like 60..384 or 128,200,384; each may come any number of times, unless counts are given, like 128x3,384x1"`
	Batch       int    `query:"batch" minimum:"1" default:"1"`
	Order       string `query:"order" enum:"any,longest-first,shortest-first" default:"any" doc:"how the job sorts its inputs"`
	MaxTokens   int    `query:"max_tokens_per_batch" doc:"pack the inputs into batches of so many residues, shortest first, as esm-fold does"`
	KeepResults int    `query:"keep_results" doc:"how many earlier results stay on the GPU; by default the last one, or none with empty_cache"`
	EmptyCache  bool   `query:"empty_cache" doc:"the job drops its result and calls torch.cuda.empty_cache() after each input"`
	SkipNoRetry bool   `query:"skip_no_retry" doc:"leave out no_retry_bytes, which can take as long to find as the rest"`
}

// job reads the parameters; what is wrong with them is a *Problem.
func (l *streamQuery) job() (answer.Job, error) {
	q, err := l.question()
	if err != nil {
		return answer.Job{}, err
	}
	q.Batch = l.Batch
	lengths, counts, err := answer.ParseCounts(l.Lengths)
	if err != nil {
		return answer.Job{}, api.NewProblem(http.StatusBadRequest, api.CodeBadRequest, "lengths: "+err.Error())
	}
	return answer.Job{Question: q, Lengths: lengths, SkipNoRetry: l.SkipNoRetry,
		Loop: answer.Loop{Order: answer.Order(l.Order), MaxTokens: l.MaxTokens, KeepResults: l.KeepResults,
			EmptyCache: l.EmptyCache, Counts: counts}}, nil
}

func (d *adviser) registerStream(h huma.API) {
	own := d.forStreams()
	huma.Register(h, huma.Operation{OperationID: "stream-quota", Method: http.MethodGet, Path: "/v1/quota/stream/{lengths}", Summary: "A quota for many inputs in one process"},
		questionRoute(own, (*streamQuery).job,
			func(a quota.Adviser, job answer.Job, _ *streamQuery) (api.Recommendation, error) {
				return a.Answer(job)
			}))
	huma.Register(h, huma.Operation{OperationID: "stream-replicas", Method: http.MethodGet, Path: "/v1/quota/replicas/{lengths}", Summary: "How many jobs with many inputs one card holds at once"},
		questionRoute(own, (*streamQuery).job,
			func(a quota.Adviser, job answer.Job, _ *streamQuery) (api.Replicas, error) {
				return a.CountReplicas(job)
			}))
}
