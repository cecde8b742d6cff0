package web

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/advice/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// errNoCell is returned for a cell that nothing is known of.
var errNoCell = errors.New("there is no such cell; a sweep's page lists all its cells, including unfinished ones")

// cellData is what the view of a cell shows.
type cellData struct {
	Cell    proto.CellReport
	Sweep   proto.MatrixID // by which one came here; may be empty
	History []registry.Settlement
	Runs    []api.TraceEntry
}

func (s *site) cell(r *http.Request, client *api.Client) (any, error) {
	id, q := proto.CellID(r.PathValue("id")), r.URL.Query()
	d := cellData{Sweep: proto.MatrixID(q.Get("sweep"))}
	var cells []proto.CellReport
	if d.Sweep != "" {
		report, err := client.Sweep(r.Context(), d.Sweep)
		if err != nil {
			return nil, err
		}
		cells = report.Cells
	} else {
		list, err := client.Boundaries(r.Context(), url.Values{"origin": {q.Get("origin")}})
		if err != nil {
			return nil, err
		}
		cells = lists.Map(list.Boundaries, func(b api.BoundaryEntry) proto.CellReport { return b.CellReport })
	}
	for _, c := range cells {
		if c.ID == id {
			d.Cell = c
		}
	}
	if d.Cell.ID == "" {
		return nil, errNoCell
	}
	history, err := client.BoundaryHistory(r.Context(), id, url.Values{"origin": {string(d.Cell.Origin)}})
	if err != nil {
		return nil, err
	}
	d.History = history.History
	traces, err := client.Traces(r.Context(), d.Sweep)
	d.Runs = lists.Keep(traces.Traces, func(t api.TraceEntry) bool { return t.CellID == id && t.Origin == d.Cell.Origin })
	return d, err
}

// stateName is a state for people, where it is not known whether an agent has the cell.
func stateName(s proto.CellState) string {
	if s == proto.CellRunning {
		return "queued or running"
	}
	return wording.CellState(s)
}

// stateText says what a cell's state means.
func stateText(s proto.CellState) string {
	return cmp.Or(map[proto.CellState]string{
		proto.CellPending:   "Nothing was run yet.",
		proto.CellRunning:   "A run of it is queued or under way.",
		proto.CellRecorded:  "The run is recorded, and its boundary is being computed.",
		proto.CellPredicted: "The boundary is computed from recordings, without a test run under a cap.",
		proto.CellCertified: "Test runs fitted at the boundary and ran out of memory one step below.",
		proto.CellBisected:  "Only a few caps were tested. The job may still run out of memory under a larger one.",
		proto.CellAdaptive:  "The job fits in less than predicted, because it switches algorithm when memory is short.",
		proto.CellFailed:    "Once the cause is gone, submit the matrix with --again to retry this cell.",
		proto.CellCancelled: "Every sweep that included this cell was cancelled.",
	}[s], string(s))
}
