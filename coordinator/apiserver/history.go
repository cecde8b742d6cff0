package apiserver

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/formulalookup"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// historyQuery asks for earlier sets.
type historyQuery struct {
	FormulaQuery
	Revision int `query:"revision" minimum:"0" doc:"only this revision of each group; 0 is all"`
}

// boundaryQuery filters boundaries; an empty field matches all.
type boundaryQuery struct {
	CoefficientQuery
	SeqLen int `query:"seq_len" minimum:"0"`
	Batch  int `query:"batch" minimum:"0"`
}

// cellQuery names a cell and what is wanted of it.
type cellQuery struct {
	Cell     string `path:"cell"`
	Origin   string `query:"origin" enum:"measured,simulated" default:"measured"`
	Revision int    `query:"revision" minimum:"0" doc:"only this revision; 0 is all"`
	Sweep    string `query:"sweep" doc:"list the runs of this sweep's measurement, and not of the one in force"`
}

// programQuery filters programs.
type programQuery struct {
	Origin string `query:"origin" enum:"measured,simulated"`
	Digest string `query:"digest" doc:"only the workload that uses or used the memory model with this digest"`
}

func (s *server) registerHistory(h huma.API) {
	huma.Register(h, huma.Operation{OperationID: "coefficient-history", Method: http.MethodGet, Path: "/v1/coefficients/history", Summary: "Coefficients by revision"},
		func(_ context.Context, q *historyQuery) (*body[api.CoefficientHistory], error) {
			view, at := s.look()
			request, err := q.parse()
			if err != nil {
				return nil, err
			}
			request.Revision = q.Revision
			revisions := listRevisions(revision.Open(view, &s.subjects), request)
			return &body[api.CoefficientHistory]{api.CoefficientHistory{History: revisions, Position: at}}, nil
		})
	huma.Register(h, huma.Operation{OperationID: "boundaries", Method: http.MethodGet, Path: "/v1/boundaries", Summary: "Boundaries (minimum memory quotas) of finished cells"},
		func(_ context.Context, q *boundaryQuery) (*body[api.BoundaryList], error) {
			view, at := s.look()
			return &body[api.BoundaryList]{api.BoundaryList{Boundaries: q.of(view), Position: at}}, nil
		})
	huma.Register(h, huma.Operation{OperationID: "boundary-history", Method: http.MethodGet, Path: "/v1/boundaries/{cell}/history", Summary: "History of a cell's boundary"},
		func(_ context.Context, q *cellQuery) (*body[api.BoundaryHistory], error) {
			view, at := s.look()
			key := registry.Key{Origin: proto.Origin(q.Origin), Cell: proto.CellID(q.Cell)}
			if view.Records.Get(key) == nil {
				return nil, api.NewProblem(http.StatusNotFound, api.CodeNotFound,
					"there is no such "+q.Origin+" cell; matrix status shows the cells of a sweep")
			}
			record, err := findMeasurement(view, key, proto.MatrixID(q.Sweep))
			if err != nil {
				return nil, s.problemOf(err)
			}
			return &body[api.BoundaryHistory]{api.BoundaryHistory{Cell: key.Cell, Origin: key.Origin,
				History: settlements(view, key, q.Revision),
				Runs:    listRuns(record), Sources: listSources(view, record), Position: at}}, nil
		})
	huma.Register(h, huma.Operation{OperationID: "programs", Method: http.MethodGet, Path: "/v1/programs", Summary: "Memory models and their earlier versions"},
		func(_ context.Context, q *programQuery) (*body[api.ProgramList], error) {
			view, at := s.look()
			out := api.ProgramList{Programs: []registry.Program{}, Position: at}
			for _, key := range slices.SortedFunc(maps.Keys(view.Programs), registry.FamilyKey.Compare) {
				p, digest := view.Programs[key], proto.Digest(q.Digest)
				if (q.Origin == "" || q.Origin == string(key.Origin)) && (digest == "" || p.Digest == digest || slices.Contains(p.Earlier, digest)) {
					out.Programs = append(out.Programs, *p)
				}
			}
			return &body[api.ProgramList]{out}, nil
		})
}

// listRevisions lists what a request selects, by group and revision. Revision 0 is all.
func listRevisions(book revision.Book, q formulalookup.Request) []api.CoefficientRevision {
	view := book.View
	out := []api.CoefficientRevision{}
	filter := formulalookup.NewFilter(book, q)
	isListed := func(key registry.GroupKey) bool {
		if key.IsForAllDrivers() {
			return q.Driver == answer.AllDrivers
		}
		return key.IsForAllVersions()
	}
	merged := lists.Keep(slices.SortedFunc(maps.Keys(view.Served), registry.GroupKey.Compare), isListed)
	for _, key := range append(view.GroupKeys(), merged...) {
		sets := slices.Collect(view.NewestFirst(key))
		for i, set := range slices.Backward(sets) {
			isOtherRevision := q.Revision != 0 && q.Revision != set.Revision
			if isOtherRevision || !filter.MatchesSet(set) {
				continue
			}
			items := filter.SelectItems(lists.Map(set.Items(), formulaset.WithoutNeeds))
			if len(items) == 0 {
				continue
			}
			newest := slices.IndexFunc(sets, func(s *registry.CoefficientSet) bool {
				return s.OnlyTorch == set.OnlyTorch
			})
			entry := revisionOf(set, i == newest && view.Coefficients[set.Key] != nil)
			if set.Why == "" && i+1 < len(sets) {
				entry.Why += formulaset.DescribeChange(sets[i+1].Items(), set.Items())
			}
			entry.Coefficients = items
			entry.AllDrivers = key.IsForAllDrivers()
			entry.AllVersions = key.IsForAllVersions()
			out = append(out, entry)
		}
	}
	return out
}

func revisionOf(set *registry.CoefficientSet, newest bool) api.CoefficientRevision {
	why := "a new fit"
	if set.Key.Origin == proto.OriginImported {
		why = "imported"
	}
	return api.CoefficientRevision{Why: cmp.Or(set.Why, why), Origin: set.Key.Origin, QuotaKind: set.Key.QuotaKind,
		Group: set.Models[0].Group, Revision: set.Revision, Newest: newest, Retracted: set.Retracted > 0,
		Index: set.Index, Fitted: set.Fitted, Evidence: append([]proto.TaskID{},
			set.Evidence...), Coefficients: lists.Map(set.Items(), formulaset.WithoutNeeds)}
}

// of lists the settled cells that the query selects, by cell.
func (q boundaryQuery) of(view registry.View) []api.BoundaryEntry {
	out := []api.BoundaryEntry{}
	for key, r := range view.Records.All() {
		r = r.InForce()
		c := &r.Cell
		if r.Settled != nil && (q.SeqLen == 0 || q.SeqLen == c.SeqLen) && (q.Batch == 0 || q.Batch == c.Batch) &&
			(q.GPU == "" || cards.SameGPU(q.GPU, c.GPU)) && (q.Driver == "" || q.Driver == c.Driver) && (q.Workload == "" || q.Workload == c.Workload.Name) &&
			(q.Origin == "" || q.Origin == string(key.Origin)) && (q.QuotaKind == "" || q.QuotaKind == string(c.QuotaKind)) {
			out = append(out, boundaryOf(r))
		}
	}
	cellOf := func(b api.BoundaryEntry) proto.Cell {
		return view.Records.Get(registry.Key{Origin: b.Origin, Cell: b.ID}).Cell
	}
	slices.SortFunc(out, func(a, b api.BoundaryEntry) int {
		return cmp.Or(cellOf(a).Compare(cellOf(b)), cmp.Compare(a.Origin, b.Origin))
	})
	return out
}

func boundaryOf(r *registry.Record) api.BoundaryEntry {
	return api.BoundaryEntry{CellReport: r.Report(), Revision: r.Settled.Revision, Index: r.Settled.Index}
}

// settlements are all that a cell was settled as; revision 0 is all.
func settlements(view registry.View, key registry.Key, revision int) []registry.Settlement {
	out := []registry.Settlement{}
	for _, s := range append(slices.Clip(view.Settlements[key]), view.Records.Get(key).Settled) {
		if s != nil && (revision == 0 || revision == s.Revision) {
			out = append(out, *s)
		}
	}
	return out
}
