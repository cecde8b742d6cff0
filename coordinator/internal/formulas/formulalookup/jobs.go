package formulalookup

import (
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/lift"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// jobFormula is what a request gets for one job: one variant of a workload, in all versions that it selects.
type jobFormula struct {
	revision.Answer
	// like is any formula of the job, and firstAsked the raft index of its first sweep.
	like       proto.Coefficients
	firstAsked uint64
	// drivers are those that a shared formula holds under.
	drivers []parts.Driver
	// findGaps returns what an item does not cover.
	findGaps func(proto.Coefficients) parts.Gaps
}

// read adds the formulas of some groups. live also knows the agents that the inventory does not have yet.
func (f *Found) read(book revision.Book, live quota.Adviser, q Request, keys []registry.GroupKey) {
	f.jobs = f.readJobs(book, live, q, keys)
	if q.isForOneJob() {
		f.jobs = f.keepFirstVariants(f.jobs, q.IsPinned())
	}
	f.fleet = &parts.Fleet{Reader: book.Reader, Inventory: book.Inventory, Now: live.Now, LiveAgents: live.Agents}
	for _, job := range f.jobs {
		f.Missing = append(f.Missing, job.Missing...)
		for _, driver := range job.drivers {
			f.warnings = f.warnings.With(wording.Remark("%s", driver.KeptBy))
		}
		f.warnings = f.warnings.With(job.Versions)
		if !q.IsPinned() && len(job.Set) > 0 { // a note on a pin is taken for a warning
			group := job.like.Group
			f.warnings = f.warnings.With(f.fleet.DescribeStopped(job.like.Origin, group.GPU, job.listDrivers(),
				group.Workload.Name))
		}
	}
	f.prepareGaps(book, q)
}

func (job jobFormula) listDrivers() []string {
	if job.drivers == nil {
		return []string{job.like.Group.Driver}
	}
	return parts.Versions(job.drivers)
}

// listFits returns the stored formulas that the job's is merged from.
func (job jobFormula) listFits() []formulaset.Set {
	return lists.Map(job.Groups, func(g *lift.Group) formulaset.Set { return g.Items() })
}

func (f *Found) readJobs(
	book revision.Book, live quota.Adviser, q Request, keys []registry.GroupKey,
) (jobs []jobFormula) {
	listDrivers := live.DriverLister()
	for _, groups := range book.Jobs(keys, f.shared) {
		job := jobFormula{like: book.View.Newest(groups[0]).Models[0]}
		query := revision.Query{Groups: groups, SomeVersions: q.namesVersion(), All: q.Driver == answer.AllDrivers,
			Revision: q.Revision, AsOf: q.AsOf}
		if f.shared {
			job.drivers = listDrivers(f.drivers, job.like.Origin, job.like.Group.GPU)
			if len(job.drivers) == 0 {
				continue
			}
			query.Drivers = parts.Versions(job.drivers)
		}
		if query.All && q.Torch+q.CUDA != "" {
			query.OnlyTorch, query.All = book.FindPart(groups)
		}
		job.Answer = book.Read(query)
		job.firstAsked = book.FirstAsked(query)
		jobs = append(jobs, job)
	}
	return jobs
}

// keepFirstVariants leaves out a job's formula if another variant of its workload has one and was swept before it.
func (f *Found) keepFirstVariants(jobs []jobFormula, pinned bool) (kept []jobFormula) {
	workloadOf := func(job jobFormula) proto.Workload { return job.like.Group.Workload }
	firstAsked := func(job jobFormula) uint64 { return job.firstAsked }
	anyVariant := func(job jobFormula) registry.GroupKey {
		like := job.like
		like.Group.Workload.Params = nil
		if f.shared {
			return registry.AllDriversKey(like)
		}
		return registry.AnyTorchKey(like)
	}
	for _, variants := range lists.Group(jobs, anyVariant) {
		answered := lists.Keep(variants, func(job jobFormula) bool { return len(job.Set) > 0 })
		if len(answered) == 0 {
			kept = append(kept, variants...)
			continue
		}
		first, later := variant.KeepFirst(answered, workloadOf, firstAsked)
		kept = append(kept, first...)
		if !pinned { // a note on a pin is taken for a warning
			others := variant.DescribeOthers(workloadOf(first[0]), lists.Map(later, workloadOf))
			f.warnings = f.warnings.With(wording.Remark("%s", others))
		}
	}
	return kept
}

// prepareGaps sets findGaps. If an answer has a job's formulas for several torches or drivers, a GPU is covered if one
// of them is for its own. A job that names no driver may land on any GPU of its model.
func (f *Found) prepareGaps(book revision.Book, q Request) {
	isForAnyDriver := q.Driver == "" && q.isForOneJob()
	keyOf := func(job jobFormula) registry.GroupKey {
		like := job.like
		like.Group.Workload = like.Group.Workload.WithoutVersion()
		if f.shared || isForAnyDriver {
			return registry.AllDriversKey(like)
		}
		return registry.AnyTorchKey(like)
	}
	groups := map[registry.GroupKey][]*lift.Group{}
	for _, job := range f.jobs {
		groups[keyOf(job)] = append(groups[keyOf(job)], job.Groups...)
	}
	for i, job := range f.jobs {
		drivers := job.listDrivers()
		if isForAnyDriver {
			drivers = lists.AddNew(drivers, book.ListDriversInUse(job.like.Origin, job.like.Group.GPU)...)
		}
		f.jobs[i].findGaps = lift.NewGapFinder(book.Fleet, groups[keyOf(job)], drivers).Find
	}
}
