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

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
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
	ChunkSize int      `query:"chunk_size" minimum:"0" doc:"only this chunk size; 0 is no chunking"`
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

// Resolve implements huma.Resolver. Several If-None-Match lines form one list, and huma reads only the first.
func (q *coefficientsRequest) Resolve(ctx huma.Context) []error {
	var tags []string
	ctx.EachHeader(func(name, value string) {
		if strings.EqualFold(name, "If-None-Match") {
			tags = append(tags, value)
		}
	})
	q.IfNoneMatch = strings.Join(tags, ", ")
	return q.FormulaQuery.Resolve(ctx)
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

// findSet returns the group's revision that the request asks for, or nil.
func (q *coefficientsRequest) findSet(view registry.View, key registry.GroupKey) *registry.CoefficientSet {
	if q.Revision == 0 && q.AsOf == 0 {
		return view.Coefficients[key]
	}
	for _, set := range slices.Backward(view.Revisions(key)) {
		if (q.Revision == 0 || set.Revision == q.Revision) && (q.AsOf == 0 || set.Index <= q.AsOf) {
			if q.AsOf > 0 && set.Retracted > 0 && set.Retracted <= q.AsOf {
				break
			}
			return set
		}
	}
	return nil
}

func (d *adviser) registerCoefficients(h huma.API) {
	huma.Register(h, huma.Operation{OperationID: "coefficients", Method: http.MethodGet, Path: "/v1/coefficients",
		Summary:   "Formulas for the cap, the reserve and the peaks",
		Responses: map[string]*huma.Response{"304": {Description: "The formulas are those of the ETag in If-None-Match"}}}, d.listCoefficients)
}

func (d *adviser) listCoefficients(ctx context.Context, q *coefficientsRequest) (*coefficientsResponse, error) {
	if at := d.reach(ctx, q.AsOf); at < q.AsOf {
		return nil, problem(http.StatusServiceUnavailable, CodeTooOld, fmt.Sprintf(
			"this replica is at raft index %d, behind the as_of of %d; check the number, or ask another coordinator", at, q.AsOf))
	}
	view, at := d.look()
	filter, err := q.parse(view)
	if err != nil {
		return nil, err
	}
	out := CoefficientList{Coefficients: []proto.Coefficients{}, Position: at}
	if q.Revision == 0 && q.AsOf == 0 {
		out.Missing = d.missing.list(view, func(m proto.MissingFormula) bool {
			return filter.matchesGroup(m.Group, m.Origin, m.QuotaKind) && slices.ContainsFunc(m.Targets, filter.matchesTarget)
		})
	}
	anyRevision := *q
	anyRevision.Revision = 0
	itemsOf := (*registry.CoefficientSet).Items
	if q.Revision == 0 && q.AsOf == 0 { // a pinned formula never changes
		itemsOf = quota.Adviser{View: view, Index: &d.subjects}.Formulas
	}
	groups, sets := anyRevision.findSets(view, filter, itemsOf)
	if q.Driver != "" && slices.ContainsFunc(sets, func(s formulaset.Set) bool { return s[0].Group.Driver != q.Driver }) {
		shared, err := d.shareFormulas(ctx, view, q, sets)
		if err != nil {
			return nil, err
		}
		sets, out.Missing, out.Notes = shared.sets, append(out.Missing, shared.missing...), shared.notes
	} else if q.Revision > 0 {
		groups, sets = q.findSets(view, filter, itemsOf)
	}
	items := slices.Concat(sets...)
	out.Coefficients = append(out.Coefficients, filter.selectItems(items)...)
	if len(out.Coefficients) > 0 {
		return withETag(out, q.IfNoneMatch)
	}
	if q.Revision > 0 {
		return nil, problem(http.StatusNotFound, CodeNotFound, fmt.Sprintf(
			"no formula of revision %d matches; /v1/coefficients/history lists the revisions", q.Revision))
	}
	reason, message := filter.explainNoGroup(groups)
	if len(items) > 0 {
		reason, message = filter.explainNoItem(items)
	} else if len(sets) > 0 {
		message = "only a cap or reserve can hold for several drivers, and these settings have none: name one driver in full"
	}
	if len(out.Missing) == 0 || reason == quota.OutsideDomain {
		out.Missing = append(out.Missing, proto.MissingFormula{Group: proto.Group{Env: map[string]string{}},
			Targets: append([]string{}, q.Target...), Reason: string(reason), Message: message})
	}
	return withETag(out, q.IfNoneMatch)
}

// shareFormulas answers a request for several drivers. It fails, as a quota does, if a part could not be computed in time.
func (d *adviser) shareFormulas(ctx context.Context, view registry.View, q *coefficientsRequest, sets []formulaset.Set) (sharedFormulas, error) {
	if names := q.driverNames(); len(names) == 0 || len(names) > maxDrivers {
		return sharedFormulas{}, problem(http.StatusBadRequest, CodeBadRequest, fmt.Sprintf("driver must be a version, up to %d versions between commas, or all", maxDrivers))
	}
	shared, err := answered(ctx, d, func(a quota.Adviser) (sharedFormulas, error) {
		a.View = view
		return acrossDrivers(a, q, sets), nil
	})
	switch {
	case err != nil:
		return sharedFormulas{}, err
	case q.Revision > 0 && len(shared.Body.sets) == 0:
		return sharedFormulas{}, problem(http.StatusBadRequest, CodeBadRequest, fmt.Sprintf("these drivers never shared a formula of revision %d, which would be "+
			"the sum of their own revisions: take the revision and the drivers from an earlier answer, or pin with as_of", q.Revision))
	}
	return shared.Body, nil
}

// findSets returns one formula of every group, and all formulas of the groups that the filter selects.
func (q *coefficientsRequest) findSets(view registry.View, filter formulaFilter, itemsOf func(*registry.CoefficientSet) []proto.Coefficients) (groups []proto.Coefficients, sets []formulaset.Set) {
	for _, key := range view.GroupKeys() {
		if set := q.findSet(view, key); set != nil && len(set.Models) > 0 {
			groups = append(groups, set.Models[0])
			if filter.matchesSet(set) {
				sets = append(sets, itemsOf(set))
			}
		}
	}
	return groups, sets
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
