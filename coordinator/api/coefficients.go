package api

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

	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// FormulaQuery selects formulas; a parameter that is left out matches all. It is
// exported for huma, like CoefficientQuery.
type FormulaQuery struct {
	CoefficientQuery
	CUDA      string   `query:"cuda" doc:"only this CUDA version"`
	Torch     string   `query:"torch" doc:"only this PyTorch version, in full or shortened like 2.11"`
	Env       []string `query:"env,explode" doc:"the whole environment: KEY=VALUE, repeated for each variable, or none"`
	Param     []string `query:"param,explode" doc:"KEY=VALUE that the workload's parameters must include; may be repeated"`
	ChunkSize int      `query:"chunk_size" default:"-1" minimum:"-1" doc:"only this chunk size; 0 is no chunking"`
	Target    []string `query:"target,explode" enum:"allocated,reserved,process,cap,reserve" doc:"only this target; may be repeated"`
	SeqLen    int      `query:"seq_len" minimum:"0" doc:"only formulas whose domain holds this length"`
	Batch     int      `query:"batch" minimum:"0" doc:"only formulas whose domain holds this batch size"`
	Compact   bool     `query:"compact" doc:"leave out the field model, which holds the covariances"`
}

type coefficientsRequest struct {
	FormulaQuery
	Revision    int    `query:"revision" minimum:"0" doc:"this revision of each group instead of the newest"`
	AsOf        uint64 `query:"as_of" doc:"the formulas as they were at this applied_index"`
	IfNoneMatch string `header:"If-None-Match" doc:"the ETag of an earlier answer; the status is 304 if nothing has changed"`
}

type coefficientsResponse struct {
	Status int
	ETag   string `header:"ETag"`
	Body   CoefficientList
}

// PinQuery returns the parameters of /v1/coefficients that select an item's group, target and revision.
func PinQuery(c proto.Coefficients) url.Values {
	g := c.Group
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

// formulaFilter is a FormulaQuery with its pairs parsed.
type formulaFilter struct {
	FormulaQuery
	env, params map[string]string
	// exactTorch is set if a group has exactly this version, so that 2.11.0 does not also select 2.11.0+cu130.
	exactTorch bool
}

func (q FormulaQuery) parse(view registry.View) (f formulaFilter, err error) {
	f.FormulaQuery = q
	for _, set := range view.Coefficients {
		f.exactTorch = f.exactTorch || len(set.Models) > 0 && set.Models[0].Group.Torch == q.Torch
	}
	if !slices.Equal(q.Env, []string{"none"}) && !slices.Equal(q.Env, []string{""}) {
		if f.env, err = pairs("env", q.Env); err != nil {
			return f, err
		}
	}
	f.params, err = pairs("param", q.Param)
	return f, err
}

func (f formulaFilter) matchesGroup(g proto.Group, origin proto.Origin, kind proto.QuotaKind) bool {
	for name, want := range f.params {
		if have, ok := g.Workload.Params[name]; !ok || have != want {
			return false
		}
	}
	is := func(want, have string) bool { return want == "" || want == have }
	sameTorch := is(f.Torch, g.Torch) || !f.exactTorch && (strings.HasPrefix(g.Torch, f.Torch+".") || strings.HasPrefix(g.Torch, f.Torch+"+"))
	return is(f.Workload, g.Workload.Name) && is(f.Driver, g.Driver) && is(f.CUDA, g.CUDA) && sameTorch &&
		is(f.Origin, string(origin)) && is(f.QuotaKind, string(kind)) && (f.ChunkSize < 0 || f.ChunkSize == g.ChunkSize) &&
		(len(f.Env) == 0 || maps.Equal(f.env, g.Env)) && (is(f.GPU, g.GPU) || cards.SameGPU(f.GPU, g.GPU))
}

func (f formulaFilter) matchesTarget(target string) bool {
	return len(f.Target) == 0 || slices.Contains(f.Target, target)
}

// items returns the selected formulas of a set.
func (f formulaFilter) items(set *registry.CoefficientSet) (out []proto.Coefficients) {
	if len(set.Models) == 0 || !f.matchesGroup(set.Models[0].Group, set.Key.Origin, set.Key.QuotaKind) {
		return nil
	}
	within := func(n int, r proto.Range) bool { return n == 0 || n >= r[0] && n <= r[1] }
	for _, c := range set.Items() {
		if f.Compact {
			c.Model = nil
		}
		if f.matchesTarget(c.Target) && within(f.SeqLen, c.Domain.SeqLen) && within(f.Batch, c.Domain.Batch) {
			out = append(out, c)
		}
	}
	return out
}

// findSet returns the group's revision that the request asks for, or nil.
func (q *coefficientsRequest) findSet(view registry.View, key registry.GroupKey) *registry.CoefficientSet {
	wanted := func(set *registry.CoefficientSet) bool {
		return (q.Revision == 0 || set.Revision == q.Revision) && (q.AsOf == 0 || set.Index <= q.AsOf)
	}
	if newest := view.Coefficients[key]; wanted(newest) {
		return newest
	}
	for _, set := range slices.Backward(view.History[key]) {
		if wanted(set) {
			return set
		}
	}
	return nil
}

func (s *server) registerAnswers(h huma.API) {
	huma.Register(h, huma.Operation{OperationID: "coefficients", Method: http.MethodGet, Path: "/v1/coefficients",
		Summary:   "Formulas for the cap, the reserve and the peaks",
		Responses: map[string]*huma.Response{"304": {Description: "The formulas are those of the ETag in If-None-Match"}}}, s.listCoefficients)
}

func (s *server) listCoefficients(ctx context.Context, q *coefficientsRequest) (*coefficientsResponse, error) {
	if at := s.reach(ctx, q.AsOf); at < q.AsOf {
		return nil, problem(http.StatusServiceUnavailable, CodeTooOld, fmt.Sprintf(
			"this replica is at raft index %d, behind the as_of of %d; check the number, or ask another coordinator", at, q.AsOf))
	}
	view, at := s.look()
	filter, err := q.parse(view)
	if err != nil {
		return nil, err
	}
	out := CoefficientList{Coefficients: []proto.Coefficients{}, Position: at}
	for _, key := range slices.SortedFunc(maps.Keys(view.Coefficients), registry.GroupKey.Compare) {
		if set := q.findSet(view, key); set != nil {
			out.Coefficients = append(out.Coefficients, filter.items(set)...)
		}
	}
	if q.Revision > 0 && len(out.Coefficients) == 0 {
		return nil, problem(http.StatusNotFound, CodeNotFound, fmt.Sprintf(
			"no formula of revision %d matches; /v1/coefficients/history lists the revisions", q.Revision))
	}
	if q.Revision == 0 && q.AsOf == 0 {
		out.Missing = s.missing.list(view, func(m proto.MissingFormula) bool {
			return filter.matchesGroup(m.Group, m.Origin, m.QuotaKind) && slices.ContainsFunc(m.Targets, filter.matchesTarget)
		})
	}
	return withETag(out, q.IfNoneMatch)
}

// withETag tags an answer by its content without its position, so all coordinators give the same tag.
func withETag(list CoefficientList, ifNoneMatch string) (*coefficientsResponse, error) {
	sum := sha256.New()
	if err := json.NewEncoder(sum).Encode(CoefficientList{Coefficients: list.Coefficients, Missing: list.Missing}); err != nil {
		return nil, fmt.Errorf("encode coefficients: %w", err)
	}
	tag := fmt.Sprintf(`"%x"`, sum.Sum(nil)[:16])
	out := &coefficientsResponse{Status: http.StatusOK, ETag: "W/" + tag, Body: list}
	if ifNoneMatch == "*" || strings.Contains(ifNoneMatch, tag) {
		out.Status = http.StatusNotModified
	}
	return out, nil
}
