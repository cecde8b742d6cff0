package apiserver

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/formulalookup"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// FormulaQuery selects formulas; a parameter that is left out matches all. It is
// exported for huma, like CoefficientQuery.
type FormulaQuery struct {
	CoefficientQuery
	CUDA      string   `query:"cuda" doc:"only this CUDA version"`
	Torch     string   `query:"torch" doc:"only this PyTorch version, in full or shortened like 2.11"`
	Env       []string `query:"env,explode" doc:"the whole environment: KEY=VALUE, repeated for each variable, or none"`
	Param     []string `query:"param,explode" doc:"KEY=VALUE that the workload's parameters must include; may be repeated"`
	ChunkSize int      `query:"chunk_size" minimum:"0" doc:"only this chunk size; 0 is no chunking"`
	Target    []string `query:"target,explode" enum:"allocated,reserved,process,cap,reserve" doc:"only this target; may be repeated"`
	SeqLen    int      `query:"seq_len" minimum:"0" doc:"only formulas whose domain holds this length"`
	Batch     int      `query:"batch" minimum:"0" doc:"only formulas whose domain holds this batch size"`
	Compact   bool     `query:"compact" doc:"leave out the field model, which holds the covariances"`
}

// Resolve implements huma.Resolver. huma takes an empty parameter for an absent one, which would select every value.
func (q *FormulaQuery) Resolve(ctx huma.Context) (errs []error) {
	address := ctx.URL()
	given := address.Query()
	if !given.Has("chunk_size") {
		q.ChunkSize = -1
	}
	if slices.Equal(given["env"], []string{""}) {
		q.Env = []string{"none"}
	}
	for _, name := range []string{"chunk_size", "seq_len", "batch"} {
		if given.Has(name) && given.Get(name) == "" {
			errs = append(errs, &huma.ErrorDetail{
				Location: "query." + name, Message: "give a number, or leave the parameter out",
			})
		}
	}
	return errs
}

// parse reads the parameters; what is wrong with them is a *Problem.
func (q FormulaQuery) parse() (formulalookup.Request, error) {
	request := formulalookup.Request{
		Workload: q.Workload, Origin: proto.Origin(q.Origin), QuotaKind: proto.QuotaKind(q.QuotaKind),
		GPU: q.GPU, Driver: q.Driver, CUDA: q.CUDA, Torch: q.Torch, ChunkSize: q.ChunkSize,
		Targets: q.Target, SeqLen: q.SeqLen, Batch: q.Batch, Compact: q.Compact,
	}
	var err error
	request.Params, err = pairs("param", q.Param)
	if err == nil && len(q.Env) > 0 {
		request.Env, err = parseEnv(q.Env)
	}
	return request, err
}

type coefficientsRequest struct {
	FormulaQuery
	TrustQuery
	Revision    int    `query:"revision" minimum:"0" doc:"this revision of each group instead of the newest"`
	AsOf        uint64 `query:"as_of" doc:"the formulas as they were at this applied_index"`
	IfNoneMatch string `header:"If-None-Match" doc:"the ETag of an earlier answer; the status is 304 if nothing has changed"`
}

// Resolve implements huma.Resolver.
func (q *coefficientsRequest) Resolve(ctx huma.Context) []error {
	q.IfNoneMatch = joinETags(ctx)
	return q.FormulaQuery.Resolve(ctx)
}

// joinETags returns all If-None-Match lines as one list. huma reads only the first.
func joinETags(ctx huma.Context) string {
	var tags []string
	ctx.EachHeader(func(name, value string) {
		if strings.EqualFold(name, "If-None-Match") {
			tags = append(tags, value)
		}
	})
	return strings.Join(tags, ", ")
}

type coefficientsResponse struct {
	Status int
	ETag   string `header:"ETag"`
	Body   api.CoefficientList
}

// PinQuery returns the parameters of /v1/coefficients that select an item's group, target and revision.
func PinQuery(c proto.Coefficients) url.Values {
	g := c.Group
	g.Workload = g.Workload.WithJobVersion("") // the revision tells the version, and a later one then gives too_low
	q := url.Values{"chunk_size": {strconv.Itoa(g.ChunkSize)}, "revision": {strconv.Itoa(c.Revision)}}
	for name, value := range map[string]string{"workload": g.Workload.Name, "gpu": g.GPU, "driver": g.Driver, "cuda": g.CUDA,
		"torch": g.Torch, "origin": string(c.Origin), "quota_kind": string(c.QuotaKind), "target": c.Target} {
		if value != "" {
			q.Set(name, value)
		}
	}
	for name, pairs := range map[string]map[string]string{"env": g.Env, "param": g.Workload.Params} {
		for _, key := range slices.Sorted(maps.Keys(pairs)) {
			q.Add(name, key+"="+pairs[key])
		}
	}
	if len(g.Env) == 0 {
		q.Set("env", "none")
	}
	return q
}

func (d *adviser) registerCoefficients(h huma.API) {
	huma.Register(h, huma.Operation{OperationID: "coefficients", Method: http.MethodGet, Path: "/v1/coefficients",
		Summary: "List the formulas for the cap, the reserve and the peaks",
		Description: "A parameter that is left out matches everything, so this list mixes settings and targets, " +
			"and is empty if nothing matches. It leaves out the caps and reserves that are not trusted, and names " +
			"them in left_out. To size a job, use /v1/formula.",
		Responses: unchangedResponse()}, d.listCoefficients)
	d.registerOneFormula(h)
}

func (d *adviser) listCoefficients(ctx context.Context, q *coefficientsRequest) (*coefficientsResponse, error) {
	found, err := d.collectForPolicy(ctx, q)
	if err != nil {
		return nil, err
	}
	list := found.asList()
	list.Ambiguous = found.Ambiguous()
	return q.respond(ctx, list, found.IsForOneJob())
}

// respond judges a list before it compares tags, so that no status 304 confirms what is no longer trusted.
func (q *coefficientsRequest) respond(
	ctx context.Context, list api.CoefficientList, isForOneJob bool,
) (*coefficientsResponse, error) {
	list, err := api.PassFormulas(policyOf(ctx), list, isForOneJob)
	if err != nil {
		return nil, err
	}
	return withETag(list, q.IfNoneMatch)
}

// withETag tags an answer by its content without its position, so all coordinators give the same tag. Of the warnings,
// it counts only the codes of those that make it untrusted, and which GPUs are not covered. So a tool that polls hears
// of each once.
func withETag(list api.CoefficientList, ifNoneMatch string) (*coefficientsResponse, error) {
	tagged := api.CoefficientList{
		Coefficients:   slices.Clone(list.Coefficients),
		Reasons:        listCodes(list.Reasons),
		LeftOut:        slices.Clone(list.LeftOut),
		Missing:        list.Missing,
		Ambiguous:      list.Ambiguous,
		NotCoveredGPUs: list.NotCoveredGPUs,
	}
	for i, c := range tagged.Coefficients {
		tagged.Coefficients[i].Notes = nil
		tagged.Coefficients[i].Reasons = listCodes(c.Reasons)
	}
	for i, piece := range tagged.LeftOut {
		tagged.LeftOut[i].Reasons = listCodes(piece.Reasons)
	}
	sum := sha256.New()
	if err := json.NewEncoder(sum).Encode(tagged); err != nil {
		return nil, fmt.Errorf("encode coefficients: %w", err)
	}
	tag := fmt.Sprintf(`"%x"`, sum.Sum(nil)[:16])
	out := &coefficientsResponse{Status: http.StatusOK, ETag: "W/" + tag, Body: list}
	if ifNoneMatch == "*" || strings.Contains(ifNoneMatch, tag) {
		out.Status = http.StatusNotModified
	}
	return out, nil
}

// listCodes returns the reasons that are no notes, without their messages.
func listCodes(reasons []proto.Reason) (codes []proto.Reason) {
	for _, doubt := range warning.FromReasons(reasons).Doubts() {
		codes = lists.AddNew(codes, proto.Reason{Code: doubt.Code})
	}
	return codes
}
