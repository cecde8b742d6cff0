package api

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/cover"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/lists"
	"github.com/oomfleet/oomfleet/internal/revision"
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

// read adds the formulas of some groups. live also knows the agents that the inventory does not have yet.
func (f *foundFormulas) read(book revision.Book, live quota.Adviser, q *coefficientsRequest, keys []registry.GroupKey) {
	listDrivers := live.DriverLister()
	families := slices.Collect(slices.Chunk(keys, 1))
	if f.shared {
		families = book.Families(keys)
	}
	wholeFamilies := sync.OnceValue(func() map[registry.GroupKey][]registry.GroupKey {
		byKey := map[registry.GroupKey][]registry.GroupKey{}
		for _, family := range book.Families(book.View.GroupKeys()) {
			byKey[registry.AllDriversKey(book.View.Newest(family[0]).Models[0])] = family
		}
		return byKey
	})
	var queries []revision.Query
	for _, family := range families {
		like := book.View.Newest(family[0]).Models[0]
		query := revision.Query{Groups: family, All: q.Driver == quota.AllDrivers, Revision: q.Revision, AsOf: q.AsOf}
		if f.shared {
			for _, d := range listDrivers(f.drivers, like.Origin, like.Group.GPU) {
				query.Drivers, f.Notes = append(query.Drivers, d.Version), lists.AddNew(f.Notes, d.KeptBy)
			}
			if query.Drivers == nil {
				continue
			}
			if query.All && q.Torch+q.CUDA != "" {
				query.OnlyTorch, query.All = findPart(book, wholeFamilies()[registry.AllDriversKey(like)], family)
			}
		}
		a := book.Read(query)
		queries = append(queries, query)
		f.answers = append(f.answers, a)
		f.Missing = append(f.Missing, a.Missing...)
	}
	gaps := f.findGaps(book, queries)
	f.NotCovered = gaps.Warnings()
	f.NotCoveredGPUs = gaps.GPUs()
	f.Notes = lists.AddNew(f.Notes, f.NotCovered...)
}

// findGaps returns the GPUs on which the answers to these queries may be too low.
func (f *foundFormulas) findGaps(book revision.Book, queries []revision.Query) (gaps cover.Gaps) {
	var ofOneDriver []formulaset.Set
	for i, a := range f.answers {
		switch {
		case len(a.Family) > 0:
			gaps = append(gaps, book.FindGaps(a.Family, queries[i].Drivers)...)
		case len(a.Set) == 0:
		case f.shared: // it is a pin of formulas that have been withdrawn
			gaps = append(gaps, book.FindCommonGaps(a.Set[0].Origin, a.Set[0].Group.GPU, queries[i].Drivers...)...)
		default:
			ofOneDriver = append(ofOneDriver, a.Set)
		}
	}
	// A GPU is covered if one of the answers is for its torch.
	anyTorch := func(set formulaset.Set) registry.GroupKey { return registry.AnyTorchKey(set[0]) }
	for _, sets := range lists.Group(ofOneDriver, anyTorch) {
		gaps = append(gaps, book.FindGaps(sets, []string{sets[0][0].Group.Driver})...)
	}
	return gaps
}

// findPart reports whether the groups that a request selects from a family have revisions for all drivers, and under which torch.
func findPart(book revision.Book, whole, selected []registry.GroupKey) (onlyTorch string, found bool) {
	for torch, part := range book.Parts(whole) {
		if slices.Equal(part, selected) {
			return torch, true
		}
	}
	return "", false
}

// selectItems fills the list with the formulas for the wanted targets and sizes, and says which are not to be relied on.
// Each such note is also in its items, where clients before release 0.7.0 find it.
func (f *foundFormulas) selectItems(pinned bool) {
	f.Coefficients = []proto.Coefficients{}
	for _, a := range f.answers {
		items := f.filter.selectItems(a.Set)
		low := findTooLow(a, items)
		for i, c := range items {
			note := ""
			switch at := slices.IndexFunc(low, func(l TooLow) bool { return l.Target == c.Target }); {
			case at >= 0:
				note = low[at].Message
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
	name := fmt.Sprintf("the %s for %s on %s, driver %s", what, c.Group.Workload, c.Group.GPU, cmp.Or(c.Group.Driver, "unknown"))
	if c.Group.ChunkSize > 0 {
		name += fmt.Sprintf(", chunk size %d", c.Group.ChunkSize)
	}
	if len(c.Group.Env) > 0 {
		name += ", " + proto.EnvString(c.Group.Env)
	}
	return name + ","
}
