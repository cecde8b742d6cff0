package api

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/formulalookup"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// CoefficientRevision is one committed set of coefficients.
type CoefficientRevision struct {
	Origin    proto.Origin    `json:"origin"`
	QuotaKind proto.QuotaKind `json:"quota_kind"`
	Group     proto.Group     `json:"group"`
	// Revision counts the group's sets from 1; Newest is whether it is the one
	// that answers come from.
	Revision     int                  `json:"revision"`
	Newest       bool                 `json:"newest"`
	Retracted    bool                 `json:"retracted,omitempty" doc:"Whether an operator withdrew this revision. It can still be pinned."`
	AllDrivers   bool                 `json:"all_drivers,omitempty" doc:"Whether this is a revision of the formula for driver=all."`
	AllVersions  bool                 `json:"all_versions,omitempty" doc:"Whether this is a revision of the formula for the versions of the job that the agents run."`
	Why          string               `json:"why" doc:"Why this revision was made."`
	Index        uint64               `json:"index"`
	Fitted       time.Time            `json:"fitted"`
	Evidence     []proto.TaskID       `json:"evidence"`
	Coefficients []proto.Coefficients `json:"coefficients"`
}

// CoefficientHistory is the answer of the coefficients' history: oldest first
// within a group.
type CoefficientHistory struct {
	History []CoefficientRevision `json:"history"`
	Position
}

// BoundaryEntry is a cell that has settled.
type BoundaryEntry struct {
	proto.CellReport
	// Revision counts the cell's settlements from 1, Index is the log's.
	Revision int    `json:"revision"`
	Index    uint64 `json:"index"`
}

// BoundaryList is the answer of the boundaries.
type BoundaryList struct {
	Boundaries []BoundaryEntry `json:"boundaries"`
	Position
}

// BoundaryHistory is all that one cell was settled as, oldest first.
type BoundaryHistory struct {
	Cell    proto.CellID          `json:"cell"`
	Origin  proto.Origin          `json:"origin"`
	History []registry.Settlement `json:"history"`
	Runs    []CellRun             `json:"runs" doc:"The runs of the cell's measurement, oldest first."`
	Sources []proto.Digest        `json:"sources" doc:"The traces behind its prediction: the one that was replayed, or those of the job's memory model."` //nolint:lll // a tag cannot be broken
	Position
}

// ProgramList is the answer of the programs: references into the trace store.
type ProgramList struct {
	Programs []registry.Program `json:"programs"`
	Position
}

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
		func(_ context.Context, q *historyQuery) (*body[CoefficientHistory], error) {
			view, at := s.look()
			request, err := q.parse()
			if err != nil {
				return nil, err
			}
			request.Revision = q.Revision
			revisions := listRevisions(revision.Open(view, &s.subjects), request)
			return &body[CoefficientHistory]{CoefficientHistory{revisions, at}}, nil
		})
	huma.Register(h, huma.Operation{OperationID: "boundaries", Method: http.MethodGet, Path: "/v1/boundaries", Summary: "Boundaries (minimum memory quotas) of finished cells"},
		func(_ context.Context, q *boundaryQuery) (*body[BoundaryList], error) {
			view, at := s.look()
			return &body[BoundaryList]{BoundaryList{q.of(view), at}}, nil
		})
	huma.Register(h, huma.Operation{OperationID: "boundary-history", Method: http.MethodGet, Path: "/v1/boundaries/{cell}/history", Summary: "History of a cell's boundary"},
		func(_ context.Context, q *cellQuery) (*body[BoundaryHistory], error) {
			view, at := s.look()
			key := registry.Key{Origin: proto.Origin(q.Origin), Cell: proto.CellID(q.Cell)}
			if view.Records.Get(key) == nil {
				return nil, problem(http.StatusNotFound, CodeNotFound, "there is no such "+q.Origin+" cell; matrix status shows the cells of a sweep")
			}
			record, err := findMeasurement(view, key, proto.MatrixID(q.Sweep))
			if err != nil {
				return nil, s.problemOf(err)
			}
			return &body[BoundaryHistory]{BoundaryHistory{key.Cell, key.Origin, settlements(view, key, q.Revision),
				listRuns(record), listSources(view, record), at}}, nil
		})
	huma.Register(h, huma.Operation{OperationID: "programs", Method: http.MethodGet, Path: "/v1/programs", Summary: "Memory models and their earlier versions"},
		func(_ context.Context, q *programQuery) (*body[ProgramList], error) {
			view, at := s.look()
			out := ProgramList{Programs: []registry.Program{}, Position: at}
			for _, key := range slices.SortedFunc(maps.Keys(view.Programs), registry.FamilyKey.Compare) {
				p, digest := view.Programs[key], proto.Digest(q.Digest)
				if (q.Origin == "" || q.Origin == string(key.Origin)) && (digest == "" || p.Digest == digest || slices.Contains(p.Earlier, digest)) {
					out.Programs = append(out.Programs, *p)
				}
			}
			return &body[ProgramList]{out}, nil
		})
}

// listRevisions lists what a request selects, by group and revision. Revision 0 is all.
func listRevisions(book revision.Book, q formulalookup.Request) []CoefficientRevision {
	view := book.View
	out := []CoefficientRevision{}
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

func revisionOf(set *registry.CoefficientSet, newest bool) CoefficientRevision {
	why := "a new fit"
	if set.Key.Origin == proto.OriginImported {
		why = "imported"
	}
	return CoefficientRevision{Why: cmp.Or(set.Why, why), Origin: set.Key.Origin, QuotaKind: set.Key.QuotaKind, Group: set.Models[0].Group, Revision: set.Revision, Newest: newest, Retracted: set.Retracted > 0,
		Index: set.Index, Fitted: set.Fitted, Evidence: append([]proto.TaskID{},
			set.Evidence...), Coefficients: lists.Map(set.Items(), formulaset.WithoutNeeds)}
}

// of lists the settled cells that the query selects, by cell.
func (q boundaryQuery) of(view registry.View) []BoundaryEntry {
	out := []BoundaryEntry{}
	for key, r := range view.Records.All() {
		r = r.InForce()
		c := &r.Cell
		if r.Settled != nil && (q.SeqLen == 0 || q.SeqLen == c.SeqLen) && (q.Batch == 0 || q.Batch == c.Batch) &&
			(q.GPU == "" || cards.SameGPU(q.GPU, c.GPU)) && (q.Driver == "" || q.Driver == c.Driver) && (q.Workload == "" || q.Workload == c.Workload.Name) &&
			(q.Origin == "" || q.Origin == string(key.Origin)) && (q.QuotaKind == "" || q.QuotaKind == string(c.QuotaKind)) {
			out = append(out, boundaryOf(r))
		}
	}
	cellOf := func(b BoundaryEntry) proto.Cell {
		return view.Records.Get(registry.Key{Origin: b.Origin, Cell: b.ID}).Cell
	}
	slices.SortFunc(out, func(a, b BoundaryEntry) int {
		return cmp.Or(cellOf(a).Compare(cellOf(b)), cmp.Compare(a.Origin, b.Origin))
	})
	return out
}

func boundaryOf(r *registry.Record) BoundaryEntry {
	return BoundaryEntry{CellReport: r.Report(), Revision: r.Settled.Revision, Index: r.Settled.Index}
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
