package api

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator/quota"
)

// streamQuery asks for a job that works through many inputs in one process.
type streamQuery struct {
	SubjectQuery
	Lengths string `path:"lengths" doc:"lengths and ranges between commas, like 60..384 or 128,200,384; each may come any number of times"`
	Batch   int    `query:"batch" minimum:"1" default:"1"`
	Order   string `query:"order" enum:"any,longest-first" default:"any" doc:"longest-first if the job sorts its inputs so"`
}

func (d *adviser) registerStream(h huma.API) {
	own := d.forStreams()
	huma.Register(h, huma.Operation{OperationID: "stream-quota", Method: http.MethodGet, Path: "/v1/quota/stream/{lengths}", Summary: "A quota for many inputs in one process"},
		func(ctx context.Context, in *streamQuery) (*body[Recommendation], error) {
			q, err := in.question()
			if err != nil {
				return nil, err
			}
			q.Batch = in.Batch
			lengths, err := quota.ParseLengths(in.Lengths)
			if err != nil {
				return nil, problem(http.StatusBadRequest, CodeBadRequest, "lengths: "+err.Error())
			}
			return answered(ctx, own, func(a quota.Adviser) (Recommendation, error) {
				return a.ForStream(q, lengths, quota.Order(in.Order))
			})
		})
}
