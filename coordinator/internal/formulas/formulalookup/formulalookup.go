// Package formulalookup finds the formulas that a request selects, and judges them: whether a job can rely on each,
// whether a pin is too low, and why an answer is empty. Package revision reads each job's formula from the registry,
// and package api parses the request and serves the result.
//
// Start reading at Find.
package formulalookup

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Request selects formulas. A field with its zero value matches all, except for ChunkSize.
type Request struct {
	Workload  string
	Params    map[string]string
	Origin    proto.Origin
	QuotaKind proto.QuotaKind
	// Driver is a version, versions between commas, or quota.AllDrivers.
	GPU, Driver, CUDA, Torch string
	// Env is the job's whole environment. Unlike nil, an empty map selects the jobs that set no variable.
	Env map[string]string
	// ChunkSize is negative to match all.
	ChunkSize     int
	Targets       []string
	SeqLen, Batch int
	// Compact leaves out the field Model.
	Compact bool
	// Revision and AsOf pin the formulas.
	Revision int
	AsOf     uint64
	// IsForProduction keeps a refusal from advising another origin than measured.
	IsForProduction bool
}

// IsPinned reports whether the request is for stored terms, and not for the newest ones.
func (q Request) IsPinned() bool { return q.Revision > 0 || q.AsOf > 0 }

// isForOneJob reports whether a request is that of a scheduler, and not one for a list. Only those name a job's whole
// environment, or a revision.
func (q Request) isForOneJob() bool { return q.Env != nil || q.Revision > 0 }

// NamesWorkloadAndEnv reports whether a request can select only the groups with its Workload and Env.
func (q Request) NamesWorkloadAndEnv() bool { return q.Workload != "" && q.Env != nil }

// namesVersion reports whether a request selects a command line or a version of the job.
func (q Request) namesVersion() bool {
	_, hasCommand := q.Params[proto.ParamCommand]
	_, hasVersion := q.Params[proto.ParamJobVersion]
	return hasCommand || hasVersion
}

// Result is the answer to a request. The fields of api.CoefficientList say what each means.
type Result struct {
	Coefficients   []proto.Coefficients
	Trusted        bool
	Reasons        []proto.Reason
	Missing        []proto.MissingFormula
	TooLow         []TooLow
	NotCoveredGPUs []proto.UncoveredGPU
}

// TooLow says that a pinned cap or reserve lacks Bytes at one of its sizes. Take is the revision to pin instead.
type TooLow struct {
	Group    proto.Group
	Target   string
	Revision int
	Bytes    proto.Bytes
	Take     int
	Message  string
}

// Found is what one view has for a request.
type Found struct {
	Result
	filter Filter
	fleet  *parts.Fleet
	jobs   []jobFormula
	// warnings are those of the answer as a whole.
	warnings warning.List
	// shared means that the answers hold for several drivers, which the request names.
	shared  bool
	drivers []string
}

// Find looks up a request's formulas in an adviser's view. It replays nothing, but the adviser knows the agents.
// missing are the formulas that the request would select if they were fitted. It fails if the drivers are no list.
func Find(live quota.Adviser, q Request, missing []proto.MissingFormula) (*Found, error) {
	book := revision.Open(live.View, live.Index)
	book.LiveAgents = live.Agents
	f := &Found{filter: NewFilter(book, q)}
	f.Missing = missing
	keys := f.selectGroups(book, q)
	var err error
	f.drivers, err = answer.SplitDrivers(q.Driver)
	if f.shared && err != nil {
		return nil, err
	}
	f.read(book, live, q, keys)
	f.selectItems(q, live.At.Staleness())
	if len(f.Coefficients) == 0 {
		f.explainEmpty(q)
	}
	return f, nil
}

// findOffered returns any formulas of a group, and whether a request can get some.
func findOffered(view registry.View, key registry.GroupKey, q Request) (_ *registry.CoefficientSet, isOffered bool) {
	if set := view.Coefficients[key]; set != nil {
		return set, true
	}
	return view.History[key][0], q.IsPinned()
}

// selectGroups returns the groups that match, and sets shared.
func (f *Found) selectGroups(book revision.Book, q Request) (keys []registry.GroupKey) {
	var candidates []registry.GroupKey
	if q.NamesWorkloadAndEnv() {
		candidates = book.ListGroups(q.Workload, q.Env)
	} else {
		candidates = book.View.GroupKeys()
	}
	for _, key := range candidates {
		set, isOffered := findOffered(book.View, key, q)
		if !f.filter.MatchesSet(set) {
			continue
		}
		// A value of an upper limit that no matrix lists has run only at single sizes, so a list leaves it out.
		job := set.Models[0].Group.Workload
		if len(f.filter.askedLimits) == 0 && book.UpperLimits(key.Origin, job.Name).IsUnlisted(job) {
			continue
		}
		keys = append(keys, key)
		if isOffered && q.Driver != "" && set.Models[0].Group.Driver != q.Driver {
			f.shared = true
		}
	}
	return keys
}

// IsForOneJob reports whether the request is that of a scheduler, which takes the one group that it gets.
func (f *Found) IsForOneJob() bool { return f.filter.request.isForOneJob() }

// IsDue reports whether the leader has yet to give one of the formulas its revision.
func (f *Found) IsDue() bool {
	return slices.ContainsFunc(f.jobs, func(job jobFormula) bool { return job.Due })
}
