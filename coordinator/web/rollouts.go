package web

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
)

// rolloutRow is the rollout of one GPU model and driver.
type rolloutRow struct {
	api.RolloutSummary
	// isBesideDoubt says that it stands below a matrix's standing that is not trusted.
	isBesideDoubt bool
}

// NeedsAction implements listed.
func (r rolloutRow) NeedsAction() bool { return r.Open }

// Title says what changed for which matrix, and on which GPU model.
func (r rolloutRow) Title() string {
	title := r.Sweep.Name + ": " + r.Change
	if r.GPU != r.BeforeGPU {
		return title
	}
	return title + " on the " + diff.ShortGPU(r.GPU)
}

// Status says in the words of `matrix list` where the rollout stands.
func (r rolloutRow) Status() string {
	text := r.DescribeAction()
	switch {
	case r.Forecast:
		return "forecast"
	case r.RolledBack:
		return "rolled back"
	case r.SupersededBy != "":
		return "superseded"
	case r.Earlier && !r.Open && r.Acknowledged == nil:
		return "earlier change"
	case r.Acknowledged != nil && r.Open:
		return text + " again"
	case r.Acknowledged != nil:
		return "acknowledged"
	}
	return text
}

// Advice returns the conclusion as it holds today.
func (r rolloutRow) Advice() string { return r.Qualify(r.Conclusion) }

// Class returns the style of the rollout's badge.
func (r rolloutRow) Class() string {
	switch {
	case r.Open:
		return health.Warning
	case r.Action == diff.ActionNone && !r.Earlier && !r.isBesideDoubt:
		return good
	}
	return unknown
}

// sides returns the parameters that name the two sides of the comparison.
func (r rolloutRow) sides() url.Values {
	return url.Values{"after": {string(r.Sweep.ID)}, "after_gpu": {r.GPU}, "after_driver": {r.Driver},
		"before": {string(r.Before)}, "before_gpu": {r.BeforeGPU}, "before_driver": {r.BeforeDriver}}
}

// Address returns the address of the rollout's page.
func (r rolloutRow) Address() string { return "/compare?" + r.sides().Encode() }

// compareUrgency puts open rollouts first, and among them those that need a change.
func compareUrgency(a, b rolloutRow) int {
	return cmp.Or(trueFirst(a.Open, b.Open), trueFirst(a.Open && a.Action == diff.ActionChange, b.Open && b.Action == diff.ActionChange))
}

// rolloutList has the rollouts, the most urgent first and otherwise the newest, and the policies.
type rolloutList struct {
	Rows     []rolloutRow
	Policies []rollout.Policy
	Blocked  []string
	// blockedPolicies are the sweeps that Blocked is about.
	blockedPolicies []proto.MatrixID
}

// listRollouts leaves out the rollouts that only repeat an earlier one, as when a matrix is submitted every night.
func listRollouts(r *http.Request, client *api.Client) (rolloutList, error) {
	all, err := client.Rollouts(r.Context())
	found := rolloutList{Policies: all.Policies, Blocked: rollout.DescribeBlocked(all.Blocked)}
	found.blockedPolicies = lists.Map(all.Blocked, func(b rollout.Blocked) proto.MatrixID { return b.Policy })
	for _, one := range all.Rollouts {
		if one.SameAs == "" {
			found.Rows = append(found.Rows, rolloutRow{RolloutSummary: one})
		}
	}
	slices.SortStableFunc(found.Rows, compareUrgency)
	return found, err
}

// listWithPolicies is the list of rollouts or of sweeps, with the rollout policies beside it.
type listWithPolicies[T listed] struct {
	list[T]
	Policies []rollout.Policy
	Blocked  []string
}

// rolloutsData is what the list of rollouts shows.
type rolloutsData struct {
	// Behind has the standings of matrices that have fallen behind since an open rollout.
	Behind []*standing
	listWithPolicies[rolloutRow]
}

func listBehind(r *http.Request, client *api.Client, rows []rolloutRow) (behind []*standing, _ error) {
	const mostAsked = 4
	overtaken := lists.Keep(rows, func(row rolloutRow) bool { return row.Open && row.Earlier })
	byMatrix := lists.Group(overtaken, func(row rolloutRow) string { return string(row.Origin) + " " + row.Sweep.Name })
	for _, same := range byMatrix[:min(len(byMatrix), mostAsked)] {
		found, err := askStanding(r, client, same[0].Sweep.ID)
		if err != nil {
			return nil, err
		}
		if found != nil && found.Behind {
			behind = append(behind, found)
		}
	}
	return behind, nil
}

func (s *site) rollouts(r *http.Request, client *api.Client) (any, error) {
	all, err := listRollouts(r, client)
	if err != nil {
		return nil, err
	}
	behind, err := listBehind(r, client, all.Rows)
	if err != nil {
		return nil, err
	}
	return rolloutsData{behind, listWithPolicies[rolloutRow]{newList(all.Rows, []column[rolloutRow]{
		{key: "change", title: "Change", text: func(r rolloutRow) string { return r.Change }},
		{key: "gpu", title: "Card", menu: true, text: func(r rolloutRow) string { return diff.ShortGPU(r.GPU) }},
		{key: "id", title: "Sweep", text: func(r rolloutRow) string { return string(r.Sweep.ID) }},
		{key: "submitted", title: "Submitted", text: func(r rolloutRow) string { return r.Submitted.UTC().Format(time.RFC3339) }},
		{key: "status", title: "Status", menu: true, text: rolloutRow.Status},
		{key: "conclusion", title: "Conclusion", text: rolloutRow.Advice},
		{key: "origin", title: "Origin", menu: true, hidden: true, text: func(r rolloutRow) string { return string(r.Origin) }},
	}, r.URL.Query(), historyRows), all.Policies, all.Blocked}}, nil
}
