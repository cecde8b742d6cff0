package api

import (
	"context"
	"net/http"
	"net/url"

	"github.com/oomfleet/oomfleet/coordinator/apitypes"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Dismissal is the answer of a dismissal.
type Dismissal struct {
	Dismissed bool `json:"dismissed" doc:"false if the matrix was not out of date and missed no GPU, so nothing was done"`
}

// Dismiss takes a sweep's matrix off the list of those that are out of date or miss a GPU, until the next change.
func (c *Client) Dismiss(ctx context.Context, id proto.MatrixID) (Dismissal, error) {
	return ask[Dismissal](ctx, c, http.MethodPost, "/v1/sweeps/"+url.PathEscape(string(id))+"/dismiss", nil)
}

// SweepProgress is how far a sweep is, without its cells: what to ask for while
// waiting, since it costs the same for a sweep of any size.
type SweepProgress struct {
	registry.Summary
	// Runs is how far it is in runs; absent unless it is running.
	Runs proto.RunProgress `json:"runs,omitzero"`
	// Backlog is as in a report.
	Backlog proto.Backlog `json:"backlog,omitzero" doc:"What the sweep waits for the leader to compute."`
	// Checks counts the check runs, which follow the cells.
	Checks proto.CheckProgress `json:"checks,omitzero"`
	// Waits are what keeps a running sweep from going on.
	Waits []proto.Wait `json:"waits,omitempty"`
	// FollowUp is absent unless the sweep is that of a reported size.
	FollowUp FollowUp `json:"follow_up,omitzero" doc:"What the fleet does after it has measured a reported size."`
	Position
}

// FollowUp is what the fleet does after it has measured a reported size.
type FollowUp = apitypes.FollowUp

// Progress reads how far a sweep is. A coordinator that is older than this route
// answers CodeNotFound, as for an unknown sweep.
func (c *Client) Progress(ctx context.Context, id proto.MatrixID) (SweepProgress, error) {
	return ask[SweepProgress](ctx, c, http.MethodGet, "/v1/sweeps/"+url.PathEscape(string(id))+"/progress", nil)
}

// Standing says whether a matrix's answers are trusted on today's GPUs, and if not, why and what to do.
type Standing = health.Standing

// Standing reads that of a sweep's matrix. It fails with CodeNotFound if the sweep belongs to none, as a spot check
// does.
func (c *Client) Standing(ctx context.Context, id proto.MatrixID) (Standing, error) {
	return ask[Standing](ctx, c, http.MethodGet, "/v1/sweeps/"+url.PathEscape(string(id))+"/standing", nil)
}

// Submission is the body of a submit.
type Submission struct {
	// Source is the matrix file's text, Set its overrides as --set takes them.
	Source string   `json:"source"`
	Set    []string `json:"set,omitempty"`
	// Origin is measured or simulated: which agents are to run it.
	Origin proto.Origin `json:"origin" enum:"measured,simulated"`
	// Again makes a sweep of its own of a matrix that was submitted before. With Remeasure, cells whose runs
	// have varied forget the earlier ones. Without a Source, those that have failed since the last change run too.
	Again bool `json:"again,omitempty"`
	// Remeasure makes a sweep of its own that runs finished cells again.
	Remeasure  bool `json:"remeasure,omitempty" doc:"run finished cells again; earlier sweeps keep their results. With an empty source, each request starts one sweep for answers that are out of date or miss a GPU"`
	OnlyOrigin bool `json:"only_origin,omitempty" doc:"with an empty source, take only the sweeps of this origin"`
	// ReplacePolicy confirms that the matrix's rollout policy may replace one for another workload or other parameters.
	ReplacePolicy bool `json:"replace_policy,omitempty" doc:"replace a rollout policy of the same name even if it has another workload or other parameters"`
	// Request makes the same again harmless also with Again. It travels as the
	// header Idempotency-Key.
	Request string `json:"-"`
}

// SweepList is the answer of the list of sweeps.
type SweepList struct {
	Sweeps []registry.Summary `json:"sweeps"`
	Position
}

// SweepReport is the answer of one sweep.
type SweepReport struct {
	proto.Report
	AgeSeconds float64 `json:"age_seconds"`
}

// Cancelled is the answer of a cancel.
type Cancelled struct {
	ID     proto.MatrixID `json:"id"`
	Closed int            `json:"closed"`
}
