package evidence

import (
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/esmfold"
	"github.com/oomfleet/oomfleet/internal/advice/variant"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// meaning is what a question's workload and parameters stand for: one variant on one GPU model.
type meaning struct {
	model string
	// versions are those of the variant that have results, newest first.
	versions []proto.Workload
	// note names the later variants that the question matches too, or is "".
	note string
}

// findMeaning returns false if there is nothing to choose, or if the question is ambiguous. Looking up its results
// then gives the one match, or the refusal.
func (f *Fleet) findMeaning(q answer.Question) (meaning, bool) {
	if q.ExactParams || q.Origin == proto.OriginImported {
		return meaning{}, false
	}
	x := f.lockIndex()
	defer x.mu.Unlock()
	all := lists.Keep(x.listLocked(q.Origin, q.Workload), (*known).answers)
	if !slices.ContainsFunc(all, func(k *known) bool { return k.group.Driver == q.Driver }) {
		q.Driver = "" // several drivers, or a shortened version
	}
	matches, err := x.narrowLocked(all, q)
	if err != nil || len(lists.Distinct(matches, paramsOf)) < 2 {
		return meaning{}, false
	}
	first, later := variant.KeepFirst(matches, workloadOf, x.firstAskedLocked)
	first = esmfold.PreferDefaults(q.Workload, first, func(k *known) map[string]string { return workloadOf(k).Params })
	variants := lists.Distinct(first, func(k *known) string { return variant.Key(workloadOf(k)) })
	models := lists.Distinct(first, gpuOf)
	if len(variants) > 1 || len(models) > 1 {
		return meaning{}, false
	}
	versions := x.listVersionsLocked(first)
	return meaning{models[0], versions, variant.DescribeOthers(versions[0], lists.Map(later, workloadOf))}, true
}

// firstAskedLocked returns the raft index of an entry's first sweep, as variant.KeepFirst takes it. The formulas
// remember that when the sweep is removed.
func (x *Index) firstAskedLocked(k *known) uint64 {
	first := uint64(math.MaxUint64)
	for key := range k.sets {
		first = min(first, x.coefficients[key].Asked)
	}
	for id := range k.sweeps {
		if s := x.sweeps[id]; s != nil {
			first = min(first, s.Index)
		}
	}
	return first
}

func workloadOf(k *known) proto.Workload { return k.group.Workload }
func paramsOf(k *known) string           { return keyOf(k.group.Workload.Params) }
