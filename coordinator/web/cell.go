package web

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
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
	Runs    []api.CellRun
	// Sources are the recordings of other cells that its prediction comes from.
	Sources []source
	// replayed is the recording that shows the cell's own size. It is empty if there is none.
	replayed proto.Digest
}

// source is a recording. Its Cell is nil if a later measurement has replaced it.
type source struct {
	Address string
	Cell    *proto.Cell
}

// Chart returns the address of the cell's run under its own allocator settings, or "".
func (d cellData) Chart() string {
	switch {
	case d.Cell.Trace != nil:
		return "/runs/" + string(d.Cell.Trace.Digest)
	case d.replayed != "":
		return "/runs/" + string(d.replayed) + "?" + d.settings().Encode()
	}
	return ""
}

// ReplayOf returns the address of the chart under the cap of a test run, or "".
func (d cellData) ReplayOf(run api.CellRun) string {
	if d.replayed == "" || run.Quota == 0 || d.Cell.QuotaKind != proto.QuotaAllocator {
		return ""
	}
	query := d.settings()
	query.Set("quota", fmt.Sprint(int64(run.Quota/proto.MiB)))
	return "/runs/" + string(d.replayed) + "?" + query.Encode()
}

func (d cellData) settings() url.Values {
	if d.Cell.PredictedFrom != proto.FromSettings { // the recording has them
		return url.Values{}
	}
	return url.Values{"conf": {cmp.Or(d.Cell.Env[allocator.EnvConf], d.Cell.Env[allocator.EnvConfNew])}}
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
	query := url.Values{"origin": {string(d.Cell.Origin)}, "sweep": {string(d.Sweep)}}
	history, err := client.BoundaryHistory(r.Context(), id, query)
	if err != nil {
		return nil, err
	}
	d.History = history.History
	d.Runs = history.Runs
	if d.Cell.Program == "" && len(history.Sources) > 0 {
		d.replayed = history.Sources[0]
	}
	if d.Cell.PredictedFrom == proto.FromSettings || d.Cell.PredictedFrom == proto.FromProgram {
		d.Sources, err = nameSources(r, client, d.Cell, history.Sources)
	}
	return d, err
}

// nameSources finds the cells of the recordings behind a prediction.
func nameSources(r *http.Request, client *api.Client, c proto.CellReport, digests []proto.Digest) ([]source, error) {
	all, err := client.Traces(r.Context(), "")
	cells := map[proto.Digest]*proto.Cell{}
	for _, t := range all.Traces {
		if t.Origin == c.Origin {
			cells[t.Ref.Digest] = &t.Cell
		}
	}
	sources := lists.Map(digests, func(d proto.Digest) source { return source{"/runs/" + string(d), cells[d]} })
	slices.SortStableFunc(sources, func(a, b source) int {
		return cmp.Or(a.Cell, &proto.Cell{}).Compare(*cmp.Or(b.Cell, &proto.Cell{}))
	})
	return sources, err
}

// describeRunOutcome is how a run ended, for people.
func describeRunOutcome(o proto.Outcome) string {
	return cmp.Or(map[proto.Outcome]string{
		proto.OutcomePass:        "fitted",
		proto.OutcomePassRetried: "fitted after allocator retries",
		proto.OutcomeOOMQuota:    "ran out of memory",
		proto.OutcomeOOMDevice:   "ran out of memory on the card",
		proto.OutcomeOOMOutside:  "ran out of memory outside the allocator",
	}[o], strings.ReplaceAll(string(o), "_", " "))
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
