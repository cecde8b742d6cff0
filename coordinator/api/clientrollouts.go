package api

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/apitypes"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/proto"
)

// Repetition is the body of a repeat.
type Repetition struct {
	Cells   []proto.CellID `json:"cells" minItems:"1"`
	Repeats int            `json:"repeats" minimum:"1" maximum:"20"`
	// Request makes the same again harmless; see Submission.
	Request string `json:"-"`
}

// SweepComparison is a comparison of two sweeps, and where it stands.
type SweepComparison struct {
	diff.Document
	Position
}

// CompareSweeps compares two sweeps; see apiserver.compareSweepsQuery for the parameters.
func (c *Client) CompareSweeps(ctx context.Context, question url.Values) (SweepComparison, error) {
	return ask[SweepComparison](ctx, c, http.MethodGet, "/v1/compare?"+question.Encode(), nil)
}

// Repeat records settled cells again. It counts once: see Submit.
func (c *Client) Repeat(ctx context.Context, of proto.MatrixID, r Repetition) (apitypes.SubmitReply, error) {
	return askOnce[apitypes.SubmitReply](ctx, c, r.Request, "/v1/sweeps/"+url.PathEscape(string(of))+"/repeat", r)
}

// RolloutList is the answer of the list of rollouts.
type RolloutList struct {
	Rollouts []RolloutSummary   `json:"rollouts"`
	Policies []apitypes.Policy  `json:"policies" doc:"The rollout policies that are in force."`
	Blocked  []apitypes.Blocked `json:"blocked"`
	Position
}

// RolloutSummary is the beginning of the report on one GPU model of a sweep.
type RolloutSummary struct {
	diff.Lead
	Sweep        proto.MatrixRef `json:"sweep"`
	Origin       proto.Origin    `json:"origin"`
	Submitted    time.Time       `json:"submitted"`
	GPU          string          `json:"gpu"`
	Driver       string          `json:"driver"`
	Before       proto.MatrixID  `json:"before"`
	BeforeGPU    string          `json:"before_gpu" doc:"The GPU model that it was compared with."`
	BeforeDriver string          `json:"before_driver"`
	Open         bool            `json:"open" doc:"Whether the rollout waits for an operator: its action is not none, and it is no forecast, no first sweep, no duplicate, not rolled back, not superseded and not acknowledged."`
	// Acknowledged stays set when a rollout opens again.
	Acknowledged *proto.Acknowledgement `json:"acknowledged,omitempty" doc:"The last acknowledgement. If the rollout is open, its conclusion has become worse since, or its stack was gone and has come back."`
	SameAs       proto.MatrixID         `json:"same_as,omitempty" doc:"An earlier sweep whose rollout has the same results."`
	// SupersededBy is set only if the later reports leave none of this one's raises untold.
	SupersededBy proto.MatrixID `json:"superseded_by,omitempty" doc:"The sweep of a later version of the job."`
	// Margin and Confidence are 0 for the defaults.
	Margin     proto.Bytes `json:"margin_bytes,omitempty" doc:"The margin with which /v1/compare comes to this conclusion; absent for the default."`
	Confidence float64     `json:"confidence,omitempty" doc:"The confidence with which /v1/compare comes to this conclusion; absent for the default."`
}

// IsForInformation reports whether the two sides differ, or may, although nobody has to act or ever had to. That is so
// for the drivers of a matrix's first sweep.
func (r RolloutSummary) IsForInformation() bool {
	isClosedOtherwise := r.Acknowledged != nil || r.RolledBack || cmp.Or(r.SameAs, r.SupersededBy) != ""
	return r.Action != diff.ActionNone && !r.Forecast && !(r.Open || isClosedOtherwise)
}

// Qualify says whom a conclusion's steps are for, if the rollout's status does not ask anybody to take them.
func (r RolloutSummary) Qualify(conclusion string) string {
	switch {
	case r.Action != diff.ActionChange:
		return conclusion
	case r.SupersededBy != "":
		return "The report on " + string(r.SupersededBy) + " replaces this one, which said: " + conclusion
	case r.IsForInformation():
		return "This matters only if you have sized jobs for " + r.nameOldSide() + " alone. If so: " + conclusion
	}
	return conclusion
}

func (r RolloutSummary) nameOldSide() string {
	switch {
	case r.GPU != r.BeforeGPU:
		return "the " + diff.ShortGPU(r.BeforeGPU)
	case r.Driver != r.BeforeDriver:
		return "driver " + r.BeforeDriver
	}
	return "the earlier side"
}

// DescribeAction says in a few words what the conclusion asks of an operator.
func (r RolloutSummary) DescribeAction() string {
	if r.IsForInformation() {
		return "for information"
	}
	return map[string]string{
		diff.ActionNone: "nothing to do", diff.ActionChange: "action needed", diff.ActionUnknown: "not sure yet",
	}[r.Action]
}

// Rollouts lists the conclusions of all rollouts, the newest first, the policies, and the sweeps that they cannot
// start.
func (c *Client) Rollouts(ctx context.Context) (RolloutList, error) {
	return ask[RolloutList](ctx, c, http.MethodGet, "/v1/rollouts", nil)
}

// Acknowledged is the answer of an acknowledgement.
type Acknowledged struct {
	Rollouts []RolloutSummary `json:"rollouts" doc:"The sweep's rollouts, as they were acknowledged."`
}

// Acknowledge closes the rollouts of a sweep until their conclusions get worse. Doing it twice is harmless.
func (c *Client) Acknowledge(ctx context.Context, id proto.MatrixID) (Acknowledged, error) {
	return ask[Acknowledged](ctx, c, http.MethodPost, "/v1/sweeps/"+url.PathEscape(string(id))+"/acknowledge", nil)
}
