package standing

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// request is a matrix as somebody has submitted it, with all sweeps that were made of it since, by people or by the
// fleet. So it outlives its first sweep. Several requests may have one name.
type request struct {
	requestKey
	// overrides are those of --set.
	overrides []string
	// spec is nil if this release cannot read the file.
	spec *matrix.Spec
	// sweeps are those that count, the oldest first.
	sweeps []*registry.Sweep
}

type requestKey struct {
	matrixName
	source, set string
}

func requestKeyOf(s *registry.Sweep) requestKey {
	return requestKey{matrixName{s.Origin, s.Name}, s.Source, strings.Join(listOwnOverrides(s), "\x00")}
}

type matrixName struct {
	origin proto.Origin
	name   string
}

func (r *request) newest() *registry.Sweep { return r.sweeps[len(r.sweeps)-1] }

func (r *request) compare(other *request) int {
	a := r.sweeps[0]
	b := other.sweeps[0]
	return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(a.ID, b.ID))
}

// isFor reports whether a GPU model is within the matrix's target. One without a target is for all, also later ones.
// Its drivers do not matter, since a scheduler asks for all that the GPUs have.
func (r *request) isFor(model string) bool {
	return r.spec != nil && (r.spec.GPU == matrix.Installed || cards.SameGPU(r.spec.GPU, model))
}

// keepAllowed drops the cells that the matrix's rules leave out under an agent's driver.
func (r *request) keepAllowed(cells []proto.Cell, agent proto.AgentInfo) []proto.Cell {
	if r.spec == nil || !r.spec.HasDriverRules() {
		return cells
	}
	expansion, err := matrix.Expand([]byte(r.source), matrix.Options{
		Set:       append(slices.Clone(r.overrides), "axes.driver="+matrix.Installed),
		Installed: []proto.Stack{agent.Stack},
		Agents:    []proto.AgentInfo{agent},
		Automatic: true,
	})
	if err != nil {
		return cells
	}
	type jobPlace struct {
		jobKey
		place
	}
	placeIn := func(c proto.Cell) jobPlace {
		group := proto.Group{Workload: c.Workload, ChunkSize: c.ChunkSize, Env: c.Env}
		return jobPlace{jobKeyOf(r.origin, group), placeOf(c)}
	}
	isAllowed := map[jobPlace]bool{}
	for _, c := range expansion.Cells {
		isAllowed[placeIn(c)] = isAllowed[placeIn(c)] || c.Driver == agent.Stack.Driver
	}
	return slices.DeleteFunc(slices.Clone(cells), func(c proto.Cell) bool { return !isAllowed[placeIn(c)] })
}

// requests sorts the sweeps of a view by what they were made of.
type requests struct {
	byKey   map[requestKey]*request
	bySweep map[proto.MatrixID]*request
	// cancelled counts the sweeps that were.
	cancelled int
}

func (all *requests) follow(view registry.View) {
	known := all.byKey
	*all = requests{byKey: map[requestKey]*request{}, bySweep: map[proto.MatrixID]*request{}}
	for _, s := range slices.SortedFunc(maps.Values(view.Sweeps), compareIndexes) {
		if s.Cancelled {
			all.cancelled++
		}
		if !AsksForAnswers(s) {
			continue
		}
		key := requestKeyOf(s)
		r := all.byKey[key]
		if r == nil {
			r = known[key]
			if r == nil {
				r = newRequest(key, listOwnOverrides(s))
			}
			r.sweeps = nil
			all.byKey[key] = r
		}
		r.sweeps = append(r.sweeps, s)
		all.bySweep[s.ID] = r
	}
}

func newRequest(key requestKey, overrides []string) *request {
	r := &request{requestKey: key, overrides: overrides}
	if spec, err := matrix.Parse([]byte(key.source), matrix.Options{Set: overrides}); err == nil {
		r.spec = spec
	}
	return r
}

// AsksForAnswers reports whether a sweep stands for a matrix whose answers somebody wants. Cancelled sweeps do not,
// nor do those that only test or support other results.
func AsksForAnswers(s *registry.Sweep) bool {
	isForOthers := s.CatchUp != nil && s.CatchUp.ForOthers
	return !s.Cancelled && !isForOthers && !isHelper(s)
}

func isHelper(s *registry.Sweep) bool {
	return s.IsSpotCheck() || s.IsForReport() || triggerOf(s).Repeats > 0
}

// triggerOf returns the zero value for a sweep that has none.
func triggerOf(s *registry.Sweep) proto.RolloutTrigger {
	if s.Rollout == nil || s.Rollout.Trigger == nil {
		return proto.RolloutTrigger{}
	}
	return *s.Rollout.Trigger
}

// listOwnOverrides leaves out the two with which a rollout policy limits its matrix to one GPU model and driver.
func listOwnOverrides(s *registry.Sweep) []string {
	on := triggerOf(s).Stack
	rest := len(s.Set) - 2
	if on == nil || rest < 0 {
		return s.Set
	}
	if slices.Equal(s.Set[rest:], []string{"target.gpu=" + on.GPU, "axes.driver=" + on.Driver}) {
		return s.Set[:rest]
	}
	return s.Set
}
