package api

import (
	"slices"
	"strings"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/internal/revision"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/advice/cover"
	"github.com/oomfleet/oomfleet/internal/advice/evidence"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/advice/variant"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// jobFormula is what a request gets for one job: one variant of a workload, in all versions that it selects.
type jobFormula struct {
	revision.Answer
	// like is any formula of the job, and firstAsked the raft index of its first sweep.
	like       proto.Coefficients
	firstAsked uint64
	// drivers are those that a shared formula holds under, and notes say which offline GPUs keep one among them.
	drivers, notes []string
}

// read adds the formulas of some groups. live also knows the agents that the inventory does not have yet.
func (f *foundFormulas) read(book revision.Book, live quota.Adviser, q *coefficientsRequest, keys []registry.GroupKey) {
	jobs := f.readJobs(book, live, q, keys)
	if q.isForOneJob() {
		jobs = f.keepFirstVariants(jobs, q.isPinned())
	}
	for _, job := range jobs {
		f.answers = append(f.answers, job.Answer)
		f.Missing = append(f.Missing, job.Missing...)
		f.Notes = lists.AddNew(f.Notes, append(job.notes, job.Note)...)
		if !q.isPinned() { // a note on a pin is taken for a warning
			f.Notes = lists.AddNew(f.Notes, job.describeStopped(live))
		}
	}
	gaps := f.findGaps(book, jobs)
	f.NotCovered = gaps.Warnings()
	f.NotCoveredGPUs = gaps.GPUs()
	f.Notes = lists.AddNew(f.Notes, f.NotCovered...)
}

// describeStopped returns the note on the stopped agents that have the job, or "".
func (job jobFormula) describeStopped(live quota.Adviser) string {
	if len(job.Set) == 0 {
		return ""
	}
	group := job.like.Group
	drivers := job.drivers
	if drivers == nil {
		drivers = []string{group.Driver}
	}
	data := evidence.Data{View: live.View, Now: live.Now}
	return data.DescribeStopped(job.like.Origin, group.GPU, drivers, group.Workload.Name)
}

// isForOneJob reports whether a request is that of a scheduler, and not one for a list. Only those name a job's whole
// environment, or a revision.
func (q *coefficientsRequest) isForOneJob() bool { return len(q.Env) > 0 || q.Revision > 0 }

// namesVersion reports whether a request selects a command line or a version of the job.
func (q FormulaQuery) namesVersion() bool {
	return slices.ContainsFunc(q.Param, func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		return name == proto.ParamCommand || name == proto.ParamJobVersion
	})
}

func (f *foundFormulas) readJobs(
	book revision.Book, live quota.Adviser, q *coefficientsRequest, keys []registry.GroupKey,
) (jobs []jobFormula) {
	listDrivers := live.DriverLister()
	findPart := sync.OnceValue(book.PartFinder)
	for _, groups := range book.Jobs(keys, f.shared) {
		job := jobFormula{like: book.View.Newest(groups[0]).Models[0]}
		query := revision.Query{Groups: groups, SomeVersions: q.namesVersion(), All: q.Driver == quota.AllDrivers,
			Revision: q.Revision, AsOf: q.AsOf}
		if f.shared {
			drivers := listDrivers(f.drivers, job.like.Origin, job.like.Group.GPU)
			if len(drivers) == 0 {
				continue
			}
			query.Drivers = lists.Map(drivers, func(d quota.Driver) string { return d.Version })
			job.drivers = query.Drivers
			job.notes = lists.Map(drivers, func(d quota.Driver) string { return d.KeptBy })
		}
		if query.All && q.Torch+q.CUDA != "" {
			query.OnlyTorch, query.All = findPart()(groups)
		}
		job.Answer = book.Read(query)
		job.firstAsked = book.FirstAsked(query)
		jobs = append(jobs, job)
	}
	return jobs
}

// keepFirstVariants leaves out a job's formula if another variant of its workload has one and was swept before it.
func (f *foundFormulas) keepFirstVariants(jobs []jobFormula, pinned bool) (kept []jobFormula) {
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
			f.Notes = lists.AddNew(f.Notes, variant.DescribeOthers(workloadOf(first[0]), lists.Map(later, workloadOf)))
		}
	}
	return kept
}

// findGaps returns the GPUs on which the jobs' formulas may be too low.
func (f *foundFormulas) findGaps(book revision.Book, jobs []jobFormula) (gaps cover.Gaps) {
	var ofOneDriver []formulaset.Set
	for _, job := range jobs {
		switch {
		case len(job.Set) == 0:
		case !f.shared && len(job.Family) > 0:
			ofOneDriver = append(ofOneDriver, job.Family...)
		case !f.shared:
			ofOneDriver = append(ofOneDriver, job.Set)
		case len(job.Family) > 0:
			gaps = append(gaps, book.FindGaps(job.Family, job.drivers)...)
		default: // it is a pin of formulas that have been withdrawn
			gaps = append(gaps, book.FindCommonGaps(job.like.Origin, job.like.Group.GPU, job.drivers...)...)
		}
	}
	// A GPU is covered if one of the answers is for its torch and its version of the job.
	anyTorchOrVersion := func(set formulaset.Set) registry.GroupKey {
		like := set[0]
		like.Group.Workload = like.Group.Workload.WithoutVersion()
		return registry.AnyTorchKey(like)
	}
	for _, sets := range lists.Group(ofOneDriver, anyTorchOrVersion) {
		gaps = append(gaps, book.FindGaps(sets, []string{sets[0][0].Group.Driver})...)
	}
	return gaps
}
