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
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// revisionWithin is how long a request waits for the leader to give a changed formula its number.
const revisionWithin = 2 * time.Second

// TooLow says that a pinned cap or reserve is lower than the one that the fleet gives now.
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
	groups  []proto.Coefficients
	answers []revision.Answer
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
		if err != nil || !slices.ContainsFunc(found.answers, func(a revision.Answer) bool { return a.Due }) ||
			d.Registry.LeaderID() == "" || !registry.AllApplyVersion6(view.Members) {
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
	// A formula for several drivers may need replays. It fails, as a quota does, if they cannot be made in time.
	_, err = answered(ctx, d, func(live quota.Adviser) (struct{}, error) {
		book := revision.Open(view, &d.subjects)
		live.View, book.Stop = view, live.Stop
		found.read(book, live, q, keys)
		return struct{}{}, nil
	})
	return found, err
}

// selectItems fills the list with the formulas for the wanted targets and sizes, and says which are not to be relied on.
// Each such note is also in its items, where clients before release 0.7.0 find it.
func (f *foundFormulas) selectItems(pinned bool) {
	f.Coefficients = []proto.Coefficients{}
	for _, a := range f.answers {
		items := f.filter.selectItems(a.Set.WithSplit(a.Family))
		low := findTooLow(a, items)
		for i, c := range items {
			note := ""
			switch at := slices.IndexFunc(low, func(l TooLow) bool { return l.Target == c.Target }); {
			case at >= 0:
				note = low[at].Message
			case a.IsBelowDraft(c): // not in the answer's own notes, on which strict clients fail
				c.Notes = lists.AddNew(c.Notes, "it covers every measured cell; other sizes are being refitted")
			case pinned && len(a.Newest) == 0:
				note = fmt.Sprintf("%s has been withdrawn, so revision %d may be too low: sweep these settings again", nameFormula(c, "formula"), c.Revision)
			case c.Revision == 0:
				note = "a formula of revision 0 is up to date, but has no number to pin: ask again later, or for one driver or all"
			}
			items[i].Notes, f.Notes = lists.AddNew(c.Notes, note), lists.AddNew(f.Notes, note)
		}
		f.Coefficients, f.TooLow = append(f.Coefficients, items...), append(f.TooLow, low...)
	}
}

// findTooLow returns one entry for each target of which one of these items is too low.
func findTooLow(a revision.Answer, items []proto.Coefficients) (low []TooLow) {
	for _, target := range []string{proto.TargetCap, proto.TargetReserve} {
		var worst proto.Coefficients
		var most proto.Bytes
		for _, c := range items {
			if lack := a.Lack(c); c.Target == target && lack > most {
				worst, most = c, lack
			}
		}
		if most == 0 {
			continue
		}
		take, advice := a.Newest[0].Revision, "ask without a pin"
		if take > 0 {
			advice = fmt.Sprintf("take revision %d", take)
		}
		low = append(low, TooLow{worst.Group, target, worst.Revision, most, take,
			fmt.Sprintf("revision %d of %s is up to %d MiB too low: %s", worst.Revision, nameFormula(worst, target), most/proto.MiB, advice)})
	}
	return low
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
