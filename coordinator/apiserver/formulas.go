package apiserver

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/formulalookup"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// revisionWithin is how long a request waits for the leader to give a changed formula its number.
const revisionWithin = 2 * time.Second

// foundFormulas is what a request selects, and the position of the view that it was read from.
type foundFormulas struct {
	*formulalookup.Found
	at api.Position
}

func (f foundFormulas) asList() api.CoefficientList {
	return api.CoefficientList{
		Coefficients:   f.Coefficients,
		Trusted:        f.Trusted,
		Reasons:        f.Reasons,
		Missing:        f.Missing,
		TooLow:         lists.Map(f.TooLow, func(low formulalookup.TooLow) api.TooLow { return api.TooLow(low) }),
		NotCoveredGPUs: f.NotCoveredGPUs,
		Position:       f.at,
	}
}

// collectFormulas returns the formulas that a request selects. If there are none, Missing says why.
func (d *adviser) collectFormulas(ctx context.Context, in *coefficientsRequest) (foundFormulas, error) {
	if at := d.reach(ctx, in.AsOf); at < in.AsOf {
		return foundFormulas{}, api.NewProblem(http.StatusServiceUnavailable, api.CodeTooOld, fmt.Sprintf(
			"this replica is at raft index %d, behind the as_of of %d; check the number, or ask another coordinator",
			at, in.AsOf))
	}
	q, err := in.parse()
	if err != nil {
		return foundFormulas{}, err
	}
	q.Revision = in.Revision
	q.AsOf = in.AsOf
	q.IsForProduction = policyOf(ctx).Production
	found, err := d.awaitFormulas(ctx, q)
	if err != nil {
		return found, err
	}
	if len(found.Coefficients) == 0 && q.Revision > 0 {
		return found, refuseRevision(q.Revision, found.OtherDrivers())
	}
	if len(found.TooLow) > 0 {
		d.lowPinReads.Inc()
	}
	isMoving := q.IsPinned() || q.Driver != "" // whoever lists all formulas is only looking
	d.lowPins.Note(tokenName(ctx), found.Result, isMoving, time.Now())
	return found, nil
}

func refuseRevision(revision int, otherDrivers string) *api.Problem {
	if otherDrivers != "" {
		return api.NewProblem(http.StatusBadRequest, api.CodeBadRequest, fmt.Sprintf(
			"revision %d was for other drivers: ask for driver=%s&revision=%d, or take the newest formula",
			revision, otherDrivers, revision))
	}
	return api.NewProblem(http.StatusNotFound, api.CodeNotFound, fmt.Sprintf(
		"no formula of revision %d matches; /v1/coefficients/history lists the revisions", revision))
}

// awaitFormulas finds a request's formulas, and gives a leader a moment to store the revisions that they need.
func (d *adviser) awaitFormulas(ctx context.Context, q formulalookup.Request) (foundFormulas, error) {
	deadline := time.After(revisionWithin)
	for {
		view, at := d.look()
		found, err := d.findFormulas(ctx, view, at, q)
		canBeStored := d.Registry.LeaderID() != ""
		if err != nil || !found.IsDue() || !canBeStored {
			return found, err
		}
		select {
		case <-d.Registry.Changed(view.AppliedIndex):
		case <-deadline:
			return found, nil
		case <-ctx.Done():
			return found, nil
		}
	}
}

func (d *adviser) findFormulas(
	ctx context.Context, view registry.View, at api.Position, q formulalookup.Request,
) (foundFormulas, error) {
	if view.Restores.HasLost(q.AsOf) {
		return foundFormulas{}, api.NewProblem(http.StatusNotFound, api.CodeNotFound, fmt.Sprintf(
			"a restore has discarded the formulas of raft index %d: pull the newest ones", q.AsOf))
	}
	var missing []proto.MissingFormula
	if !q.IsPinned() {
		missing = d.missing.list(revision.Open(view, &d.subjects), q)
	}
	found, err := answered(ctx, d, func(live quota.Adviser) (*formulalookup.Found, error) {
		live.View = view
		live.At = answer.Stamp(at)
		found, err := formulalookup.Find(live, q, missing)
		if err != nil {
			return nil, api.NewProblem(http.StatusBadRequest, api.CodeBadRequest, err.Error())
		}
		return found, nil
	})
	if err != nil {
		return foundFormulas{}, err
	}
	return foundFormulas{Found: found.Body, at: at}, nil
}

func (s *server) checkPins(context.Context) health.Report {
	return health.Report{Findings: s.lowPins.Findings(time.Now())}
}
