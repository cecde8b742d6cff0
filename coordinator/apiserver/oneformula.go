package apiserver

import (
	"context"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/proto"
)

// oneFormulaRequest names a job with the parameters and the defaults of PointQuery, so that a parameter which a
// client leaves out means the same for a formula as for a quota.
type oneFormulaRequest struct {
	GPU       string   `query:"gpu"`
	Driver    string   `query:"driver"`
	Workload  string   `query:"workload" default:"esmfold"`
	Params    []string `query:"param,explode"`
	ChunkSize int      `query:"chunk_size" minimum:"0" default:"0"`
	Env       []string `query:"env,explode"`
	Kind      string   `query:"quota_kind" enum:"allocator,process,device" default:"allocator"`
	Origin    string   `query:"origin" enum:"measured,simulated,imported"`
	Torch     string   `query:"torch"`
	CUDA      string   `query:"cuda"`
	SeqLen    int      `query:"seq_len" minimum:"1"`
	Batch     int      `query:"batch" minimum:"1"`

	Target      string `query:"target" enum:"allocated,reserved,process,cap,reserve" default:"reserve"`
	Revision    int    `query:"revision" minimum:"0"`
	AsOf        uint64 `query:"as_of"`
	IfNoneMatch string `header:"If-None-Match"`
	TrustQuery
}

// Resolve implements huma.Resolver.
func (q *oneFormulaRequest) Resolve(ctx huma.Context) []error {
	q.IfNoneMatch = joinETags(ctx)
	return nil
}

const formulaDescription = "Use this route to size jobs. It takes a job's parameters as /v1/quota does, and one " +
	"that is left out describes the plain job. It fails with the code ambiguous if several formulas match, and with " +
	"not_covered, unknown_driver or outside_domain if none does.\n\n" +
	"The items of coefficients are the pieces of that one formula. Take the piece whose domain holds the job's " +
	"length and batch size; with seq_len, there is only that one. Add up each term's value times its variable, and " +
	"round up to get bytes. Pieces that are not trusted are left out, and the request fails with the code " +
	"not_for_production if none is left."

func (d *adviser) registerOneFormula(h huma.API) {
	huma.Register(h, huma.Operation{
		OperationID: "formula", Method: http.MethodGet, Path: "/v1/formula",
		Summary: "The one formula for a job's reserve or cap", Description: formulaDescription,
		Responses: unchangedResponse(),
	}, d.findOneFormula)
}

// asList returns the request for the list that has only this job's formulas.
func (q *oneFormulaRequest) asList(book revision.Book) *coefficientsRequest {
	list := &coefficientsRequest{Revision: q.Revision, AsOf: q.AsOf, FormulaQuery: FormulaQuery{
		CoefficientQuery: CoefficientQuery{
			GPU: q.GPU, Driver: q.Driver, Workload: q.Workload, Origin: q.Origin, QuotaKind: q.Kind,
		},
		CUDA: q.CUDA, Torch: q.Torch, Env: q.Env, Param: q.Params, ChunkSize: q.ChunkSize,
		Target: []string{q.Target}, SeqLen: q.SeqLen, Batch: q.Batch, Compact: true,
	}}
	list.IfNoneMatch = q.IfNoneMatch
	if isPlainEnv(q.Env) {
		list.Env = []string{noEnv}
	}
	if q.SeqLen > 0 && q.Batch == 0 {
		list.Batch = 1
	}
	if q.Origin == "" {
		list.Origin = string(bestOrigin(book, q.Workload))
	}
	return list
}

// bestOrigin returns the most trusted origin that has formulas for a workload, or "".
func bestOrigin(book revision.Book, workload string) proto.Origin {
	for _, origin := range parts.Origins() {
		if slices.ContainsFunc(book.Tables(origin, workload), (*facts.Table).HasFormulas) {
			return origin
		}
	}
	return ""
}

func (d *adviser) findOneFormula(ctx context.Context, q *oneFormulaRequest) (*coefficientsResponse, error) {
	asked := q.asList(revision.Open(d.Registry.View(), &d.subjects))
	found, err := d.collectForPolicy(ctx, asked)
	if err != nil {
		return nil, err
	}
	if refusal := found.RequireOne(q.Target); refusal != nil {
		return nil, api.PassError(policyOf(ctx), refusal)
	}
	return asked.respond(ctx, found.asList(), found.IsForOneJob())
}
