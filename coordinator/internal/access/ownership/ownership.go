package ownership

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// ClaimMatrix returns the team to store with a new sweep of a matrix. An admin's sweep leaves the matrix to its team.
func (c Caller) ClaimMatrix(view registry.View, origin proto.Origin, name string) (team string, err error) {
	owner := c.findOwner(view, origin, name)
	if !c.mayChange(owner) {
		return "", c.refuse("the matrix "+name, owner, "give your matrix another name, as with --set name=NAME")
	}
	return cmp.Or(owner, c.Team), nil
}

// ClaimImport returns the team to store with imported formulas. The whole workload has one owner, since a formula for
// another GPU, torch or parameter would also change what its questions get.
func (c Caller) ClaimImport(view registry.View, workload string) (team string, err error) {
	owner := view.TeamOfImport(workload)
	if !c.mayChange(owner) {
		return "", c.refuse("the import "+workload, owner, "give your workload another name")
	}
	return cmp.Or(owner, c.Team), nil
}

// CheckSweep fails unless the caller may change a sweep. Spot checks and reported sizes have no matrix, and belong to
// each team that has swept their job.
func (c Caller) CheckSweep(view registry.View, sweep *registry.Sweep) error {
	if c.MayChangeAll() {
		return nil
	}
	what := "the matrix " + sweep.Name
	owners := []string{c.findOwner(view, sweep.Origin, sweep.Name)}
	if hasNoMatrix(sweep) {
		what = "the job of the sweep " + string(sweep.ID)
		jobs := lists.Map(sweep.Cells, func(id proto.CellID) proto.Workload {
			return view.RecordOf(sweep, id).Cell.Workload
		})
		owners = c.listOwners(view, listRecordsOfJobs(view, sweep.Origin, jobs))
	}
	if c.isAmong(owners) {
		return nil
	}
	return c.refuse(what, strings.Join(owners, " and "), "ask them")
}

// HasJob reports whether the caller may have a job measured at the sizes that were reported for it.
func (c Caller) HasJob(view registry.View, origin proto.Origin, job proto.Workload) bool {
	return c.MayChangeAll() || c.isAmong(c.listOwners(view, listRecordsOfJobs(view, origin, []proto.Workload{job})))
}

func (c Caller) isAmong(owners []string) bool {
	return len(owners) == 0 || slices.ContainsFunc(owners, c.mayChange)
}

// CheckForgetting fails if the caller may not make some cells forget their earlier runs, as that can lower the
// answers of every matrix that has them. It takes the cells of each version of a job.
func (c Caller) CheckForgetting(view registry.View, origin proto.Origin, versions [][]proto.Cell) error {
	if c.MayChangeAll() {
		return nil
	}
	var records []*registry.Record
	for _, cell := range slices.Concat(versions...) {
		if r := view.Records.Get(registry.Key{Origin: origin, Cell: cell.ID()}); r != nil {
			records = append(records, r)
		}
	}
	others := slices.DeleteFunc(c.listOwners(view, records), c.mayChange)
	if len(others) == 0 {
		return nil
	}
	const what = "--remeasure with --again forgets earlier runs, but a matrix that shares these cells"
	return c.refuse(what, strings.Join(others, " and "), "leave out --again")
}

func (c Caller) refuse(what, owner, remedy string) error {
	const form = "%s belongs to the team %s, and this token to the team %s: %s, or use a token of theirs or an admin's"
	return &Error{fmt.Sprintf(form, what, owner, c.Team, remedy)}
}

// findOwner returns the team of a matrix, or "" if it was only ever submitted without a token. Sweeps up to release
// 0.14.0 name a token and no team. That token's team owns them, or the team of its name if the token is gone.
func (c Caller) findOwner(view registry.View, origin proto.Origin, name string) string {
	if team := view.TeamOfMatrix(origin, name); team != "" {
		return team
	}
	var deciding *registry.Sweep
	for _, s := range view.Sweeps {
		isOfMatrix := s.Origin == origin && s.Name == name
		isSubmitted := s.By != "" && s.IsByHand() // anybody could start those whose cells the fleet has chosen
		if !isOfMatrix || !isSubmitted {
			continue
		}
		if deciding == nil || compareClaims(s, deciding) > 0 {
			deciding = s
		}
	}
	if deciding == nil {
		return ""
	}
	return cmp.Or(c.Teams[deciding.By], deciding.By)
}

// compareClaims puts a rollout policy above a plain submission, that above one that only measured again, and else the
// newer above the older.
func compareClaims(a, b *registry.Sweep) int {
	rank := func(s *registry.Sweep) int {
		switch {
		case s.Standing():
			return 2
		case !s.Remeasured:
			return 1
		}
		return 0
	}
	return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Index, b.Index))
}

func hasNoMatrix(s *registry.Sweep) bool { return s.IsSpotCheck() || s.IsForReport() }

// listOwners returns the teams of the matrices that have some records, sorted. It has "" for one without a team.
func (c Caller) listOwners(view registry.View, records []*registry.Record) []string {
	sweeps := map[string]*registry.Sweep{}
	for _, r := range records {
		for _, id := range r.Sweeps {
			if s := view.Sweeps[id]; s != nil && !hasNoMatrix(s) {
				sweeps[s.Name] = s
			}
		}
	}
	owners := lists.Map(slices.Collect(maps.Values(sweeps)), func(s *registry.Sweep) string {
		return c.findOwner(view, s.Origin, s.Name)
	})
	slices.Sort(owners)
	return slices.Compact(owners)
}

// listRecordsOfJobs returns all records of some jobs, in any version.
func listRecordsOfJobs(view registry.View, origin proto.Origin, jobs []proto.Workload) (records []*registry.Record) {
	jobs = slices.CompactFunc(lists.Map(jobs, proto.Workload.WithoutVersion), proto.Workload.Equal)
	for key, r := range view.Records.All() {
		if key.Origin == origin && slices.ContainsFunc(jobs, r.Cell.Workload.WithoutVersion().Equal) {
			records = append(records, r)
		}
	}
	return records
}
