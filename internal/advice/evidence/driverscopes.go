package evidence

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

func namesSeveralDrivers(q answer.Question) bool {
	return q.Driver == answer.AllDrivers || strings.Contains(q.Driver, ",")
}

// namesBranch reports whether the question's driver is a branch such as 580, of which some versions were swept.
func (f *Fleet) namesBranch(q answer.Question) bool {
	if q.Driver == "" || strings.Contains(q.Driver, ".") {
		return false
	}
	swept := f.sweptDrivers(q.Origin, "")
	return !slices.Contains(swept, q.Driver) && isShortFor(q.Driver, swept)
}

// isShortFor reports whether a version is the start of one of some drivers.
func isShortFor(version string, drivers []string) bool {
	return slices.ContainsFunc(drivers, func(driver string) bool { return strings.HasPrefix(driver, version+".") })
}

// findDriverScopes returns a job's measurements under the driver that ran the largest inputs, with the measurements
// under all other drivers attached.
func (f *Fleet) findDriverScopes(q answer.Question) (scope, error) {
	named := q.Driver
	q.Driver = ""
	swept, err := f.sweptScopes(q)
	if err != nil {
		return scope{}, err
	}
	if len(swept) == 0 {
		return f.findVersionScope(q) // returns an error that says which measurements are missing
	}
	asked, err := answer.SplitDrivers(named)
	if err != nil {
		return scope{}, err
	}
	s := slices.MaxFunc(swept, compareLargestInputs)
	s.drivers = &driverScopes{
		asked:  f.ListDrivers(asked, q.Origin, s.subject.GPU),
		swept:  swept,
		widest: s.subject.Driver,
	}
	return s, nil
}

func compareLargestInputs(a, b scope) int {
	return cmp.Or(
		cmp.Compare(a.facts.domain.Batch[1], b.facts.domain.Batch[1]),
		cmp.Compare(a.facts.domain.SeqLen[1], b.facts.domain.SeqLen[1]),
		cmp.Compare(a.facts.count, b.facts.count),
	)
}

// sweptScopes returns a job's measurements under each driver that has any, the most recently run driver first.
func (f *Fleet) sweptScopes(q answer.Question) (swept []scope, err error) {
	x := f.lockIndex()
	answering := lists.Keep(x.listLocked(q.Origin, q.Workload), (*known).answers)
	matches, _ := x.narrowLocked(answering, q) // the caller reports an empty list
	gpus := lists.Distinct(matches, gpuOf)
	drivers := lists.Distinct(matches, driverOf)
	x.mu.Unlock()
	if len(gpus) > 1 {
		return nil, refuseSeveralGPUs(gpus)
	}
	for _, driver := range drivers {
		if driver == "" {
			continue
		}
		q.GPU = gpus[0]
		q.Driver = driver
		s, err := f.findDriverScope(q)
		if answer.IsRefusal(err, answer.Ambiguous, answer.BadQuestion) {
			return nil, err
		}
		if hasResults := s.cells != nil || len(s.formulas) > 0; err == nil && hasResults {
			swept = append(swept, s)
		}
	}
	if err := refuseMixedVariants(q.Workload, swept); err != nil {
		return nil, err
	}
	slices.SortStableFunc(swept, func(x, y scope) int { return cmp.Compare(y.lastRun(), x.lastRun()) })
	return swept, nil
}

// refuseMixedVariants fails if the drivers were swept with different parameters.
func refuseMixedVariants(workload string, swept []scope) error {
	for _, s := range swept {
		first := swept[0].subject.Params
		if !maps.Equal(s.subject.Params, first) {
			return answer.Refusef(answer.Ambiguous,
				"the drivers were swept with different variants of %s (%s; %s): name one with param",
				workload, proto.EnvString(first), proto.EnvString(s.subject.Params))
		}
	}
	return nil
}

func (s scope) lastRun() uint64 {
	if run := s.facts.card; run != nil {
		return run.Index
	}
	return 0
}
