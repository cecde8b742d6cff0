package api

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/revision"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/variant"
	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// revisionWithin is how long a request waits for the leader to give a changed formula its number.
const revisionWithin = 2 * time.Second

// TooLow says that a pinned cap or reserve is lower than one of its sizes is known to need.
type TooLow struct {
	Group    proto.Group `json:"group"`
	Target   string      `json:"target"`
	Revision int         `json:"revision" doc:"the pinned revision"`
	Bytes    proto.Bytes `json:"bytes" doc:"the most that it lacks at any size"`
	Take     int         `json:"take_revision" doc:"the revision to pin instead; 0 if the newest formula has no number yet"`
	Message  string      `json:"message"`
}

// foundFormulas is what one view has for a request.
type foundFormulas struct {
	CoefficientList
	filter formulaFilter
	// groups has one formula of every group in the fleet.
	groups []proto.Coefficients
	jobs   []jobFormula
	// warnings are those of the answer as a whole.
	warnings warning.List
	// shared means that the answers hold for several drivers, which the request names.
	shared  bool
	drivers []string
}

// awaitFormulas finds a request's formulas, and gives a leader a moment to store the revisions that they need.
func (d *adviser) awaitFormulas(ctx context.Context, q *coefficientsRequest) (foundFormulas, error) {
	deadline := time.After(revisionWithin)
	for {
		view, at := d.look()
		found, err := d.findFormulas(ctx, view, q)
		found.Position = at
		isDue := slices.ContainsFunc(found.jobs, func(job jobFormula) bool { return job.Due })
		canBeStored := d.Registry.LeaderID() != "" && registry.AllApplyVersion6(view.Members)
		if err != nil || !isDue || !canBeStored {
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

func (d *adviser) findFormulas(ctx context.Context, view registry.View, q *coefficientsRequest) (found foundFormulas, err error) {
	if found.filter, err = q.parse(view); err != nil {
		return found, err
	}
	if view.Restores.HasLost(q.AsOf) {
		return found, problem(http.StatusNotFound, CodeNotFound, fmt.Sprintf("a restore has discarded the formulas of raft index %d: pull the newest ones", q.AsOf))
	}
	if !q.isPinned() {
		found.Missing = d.missing.list(view, func(m proto.MissingFormula) bool {
			return found.filter.matchesGroup(m.Group, m.Origin, m.QuotaKind) && slices.ContainsFunc(m.Targets, found.filter.matchesTarget)
		})
	}
	var keys []registry.GroupKey
	for _, key := range view.GroupKeys() {
		set := view.Coefficients[key]
		offered := set != nil || q.isPinned()
		if set == nil {
			set = view.History[key][0]
		}
		if found.filter.matchesSet(set) {
			keys, found.shared = append(keys, key), found.shared || offered && q.Driver != "" && set.Models[0].Group.Driver != q.Driver
		}
		if offered && len(set.Models) > 0 {
			found.groups = append(found.groups, set.Models[0])
		}
	}
	if found.drivers, err = answer.SplitDrivers(q.Driver); found.shared && err != nil {
		return found, problem(http.StatusBadRequest, CodeBadRequest, err.Error())
	}
	// It replays nothing, but the adviser knows the agents.
	_, err = answered(ctx, d, func(live quota.Adviser) (struct{}, error) {
		live.View = view
		found.read(revision.Open(view, &d.subjects), live, q, keys)
		return struct{}{}, nil
	})
	return found, err
}

func nameFormula(c proto.Coefficients, what string) string {
	job := c.Group.Workload.String()
	if params := variant.Describe(c.Group.Workload.WithoutVersion()); params != "" {
		job += " with " + params
	}
	name := fmt.Sprintf("the %s for %s on %s, driver %s", what, job, c.Group.GPU, cmp.Or(c.Group.Driver, "unknown"))
	if c.Group.ChunkSize > 0 {
		name += fmt.Sprintf(", chunk size %d", c.Group.ChunkSize)
	}
	if len(c.Group.Env) > 0 {
		name += ", " + proto.EnvString(c.Group.Env)
	}
	return name + ","
}
