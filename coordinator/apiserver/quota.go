package apiserver

import (
	"context"
	"errors"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// SubjectQuery is what every question for a quota has. It is exported for huma,
// which reads embedded parameters of exported types alone. Driver and GPU may be
// left out where only one is known.
type SubjectQuery struct {
	GPU        string   `query:"gpu"`
	Driver     string   `query:"driver" doc:"a version, or several between commas; by default all that the GPUs have"`
	Workload   string   `query:"workload" default:"esmfold"`
	Params     []string `query:"param,explode" doc:"KEY=VALUE of the workload, may be repeated; needed where several variants are known"`
	ChunkSize  int      `query:"chunk_size" minimum:"0" default:"0"`
	Env        []string `query:"env,explode"`
	Kind       string   `query:"quota_kind" enum:"allocator,process,device" default:"allocator"`
	Origin     string   `query:"origin" enum:"measured,simulated,imported" doc:"default: measured where there is any measured number of the workload, else simulated, else imported"`
	Risk       float64  `query:"risk" minimum:"0.0001" maximum:"0.5" default:"0.01" doc:"how probable an out-of-memory may be where the answer is a fit's bound"`
	Margin     int64    `query:"margin_bytes" minimum:"-1" default:"-1" doc:"what to ask for above the boundary; -1 is 1 % and what the evidence leaves open, 0 the bare boundary"`
	CardMemory string   `query:"card_memory" doc:"the job's card, where gpu does not name it: a name, or 32GB for a card sold as 32 GB; GiB, MiB and bytes are exact"`
	TrustQuery
	AdviceQuery
}

// AdviceQuery asks for alternatives to a job. It is exported for huma too.
type AdviceQuery struct {
	Advice bool   `query:"advice" doc:"add remedies and the other ways of loading the model; takes longer"`
	Torch  string `query:"torch" pattern:"^\\d+\\.\\d+" doc:"the job's version of PyTorch, like 1.12; remedies that it lacks are left out"`
}

// PointQuery is a question for one length and batch.
type PointQuery struct {
	SubjectQuery
	SeqLen      int  `query:"seq_len" required:"true" minimum:"1"`
	Batch       int  `query:"batch" minimum:"1" default:"1"`
	Extrapolate bool `query:"extrapolate" doc:"answer outside the swept sizes too, with an estimate that is not trusted"`
}

// question reads the parameters; what is wrong with them is a *Problem.
func (q *SubjectQuery) question() (answer.Question, error) {
	out := answer.Question{Kind: proto.QuotaKind(q.Kind), Origin: proto.Origin(q.Origin), Risk: q.Risk, Torch: q.Torch,
		Subject: answer.Subject{Workload: q.Workload, GPU: q.GPU, Driver: q.Driver, ChunkSize: q.ChunkSize}}
	if margin := proto.Bytes(q.Margin); margin >= 0 {
		out.Margin = &margin
	}
	var err error
	out.Advise = q.Advice && !q.Production // remedies are estimates, and some come from the built-in data
	if q.CardMemory != "" {
		card, err := cards.Resolve(q.GPU, q.CardMemory)
		if err != nil {
			return out, api.NewProblem(http.StatusBadRequest, api.CodeBadRequest, "card_memory: "+err.Error())
		}
		if out.CardMemory = card.Usable; card.Source != "" {
			out.CardName = card.NameWithForm(q.CardMemory)
		}
	}
	if out.Env, err = parseEnv(q.Env); err != nil {
		return out, err
	}
	out.Params, err = pairs("param", q.Params)
	return out, err
}

func (q *PointQuery) question() (answer.Question, error) {
	out, err := q.SubjectQuery.question()
	out.SeqLen, out.Batch, out.Extrapolate = q.SeqLen, q.Batch, q.Extrapolate
	return out, err
}

func (s *server) registerQuota(h huma.API) {
	d := newAdviser(s)
	jobs := &jobStatuses{server: s}
	huma.Register(h, huma.Operation{OperationID: "quota", Method: http.MethodGet, Path: "/v1/quota", Summary: "A quota for one workload, with its evidence"},
		func(ctx context.Context, in *PointQuery) (*body[api.Recommendation], error) {
			ask := func(a quota.Adviser, q answer.Question, _ *PointQuery) (api.Recommendation, error) {
				r, err := a.Answer(answer.Job{Question: q})
				return jobs.withReportNote(ctx, a.View, r), err
			}
			return questionRoute(d, (*PointQuery).question, ask)(ctx, in)
		})
	s.registerMeasuring(h)
	d.registerCoefficients(h)
	d.registerSearches(h)
	d.registerStream(h)
	s.registerRollout(h, d)
}

// registerMeasuring adds the route that takes the same question, and has it measured.
func (s *server) registerMeasuring(h huma.API) {
	operation := huma.Operation{OperationID: "measure", Method: http.MethodPost, Path: "/v1/quota",
		Summary: "Measure the size that a question is about"}
	huma.Register(h, operation, func(ctx context.Context, in *PointQuery) (*body[coordinator.SubmitReply], error) {
		q, err := in.question()
		if err != nil {
			return nil, err
		}

		reply, err := s.Sweeps.Submit(ctx, coordinator.SubmitRequest{Question: &q, By: tokenName(ctx)})
		if refusal, isRefused := errors.AsType[*answer.Refusal](err); isRefused {
			return nil, api.ProblemOfRefusal(refusal)
		}
		return respond(s, reply, err)
	})
}
