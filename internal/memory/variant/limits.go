package variant

import (
	"maps"
	"slices"
	"strconv"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Limits are the parameters of one workload that are upper limits: a variant also answers for smaller values of them.
// The zero value has none.
type Limits struct {
	// Names are sorted.
	Names []string
	// Listed has the Key of each variant that a matrix lists. Any other was measured only at single sizes, such as one
	// that tests a limit.
	Listed map[string]bool
}

// IsUnlisted reports whether a workload has upper limits, and no matrix lists its variant.
func (l Limits) IsUnlisted(w proto.Workload) bool { return len(l.Names) > 0 && !l.Listed[Key(w)] }

// Omit returns some parameters without the upper limits.
func (l Limits) Omit(params map[string]string) map[string]string {
	if len(l.Names) == 0 {
		return params
	}
	others := maps.Clone(params)
	for _, name := range l.Names {
		delete(others, name)
	}
	return others
}

// Strip returns a workload without its upper limits.
func (l Limits) Strip(w proto.Workload) proto.Workload {
	w.Params = l.Omit(w.Params)
	return w
}

// Read returns the upper limits among some parameters. It leaves out those without a valid value.
func (l Limits) Read(params map[string]string) map[string]int {
	values := map[string]int{}
	for _, name := range l.Names {
		if value, isValid := proto.ParseUpperLimit(params[name]); isValid {
			values[name] = value
		}
	}
	return values
}

// ListSmaller returns the upper limits that are smaller in one workload than in another. It is empty if any is larger
// or missing, or if the two differ in another parameter.
func (l Limits) ListSmaller(w, than proto.Workload) []string {
	own := l.Read(w.Params)
	other := l.Read(than.Params)
	if len(own) != len(l.Names) || !covers(other, own) || Key(l.Strip(w)) != Key(l.Strip(than)) {
		return nil
	}
	return lists.Keep(l.Names, func(name string) bool { return own[name] < other[name] })
}

// Choose returns the variants that may answer a request, among some that match its other parameters. They are the one
// with exactly its values, and then the listed ones with larger values, the smallest first. A limit that the request
// does not name has its largest listed value in all of them.
func (l Limits) Choose(asked map[string]string, known []proto.Workload) []proto.Workload {
	wanted := l.Read(asked)
	var unnamed []string
	for _, name := range l.Names {
		_, isNamed := asked[name]
		if isNamed && wanted[name] == 0 { // nothing is known to be larger than this value
			return nil
		}
		if !isNamed {
			unnamed = append(unnamed, name)
		}
	}

	choices := lists.Keep(known, func(w proto.Workload) bool {
		values := l.Read(w.Params)
		isExact := maps.Equal(values, wanted)
		return len(values) == len(l.Names) && covers(values, wanted) && (isExact || !l.IsUnlisted(w))
	})
	if len(choices) == 0 {
		return nil
	}

	largest := slices.MaxFunc(choices, l.compareBy(unnamed))
	choices = lists.Keep(choices, func(w proto.Workload) bool { return l.compareBy(unnamed)(w, largest) == 0 })
	byLimits := l.compareBy(l.Names)
	slices.SortFunc(choices, byLimits)
	return slices.CompactFunc(choices, func(a, b proto.Workload) bool { return byLimits(a, b) == 0 })
}

// compareBy returns the order of workloads by the values of some upper limits, of which the first counts most.
func (l Limits) compareBy(names []string) func(a, b proto.Workload) int {
	valuesOf := func(w proto.Workload) []int {
		values := l.Read(w.Params)
		return lists.Map(names, func(name string) int { return values[name] })
	}
	return func(a, b proto.Workload) int { return slices.Compare(valuesOf(a), valuesOf(b)) }
}

// covers reports whether some values are at least as large as each of the wanted ones.
func covers(values, wanted map[string]int) bool {
	for name, value := range wanted {
		if values[name] < value {
			return false
		}
	}
	return true
}

// WithValues returns a copy of some parameters, with some upper limits set.
func WithValues(params map[string]string, values map[string]int) map[string]string {
	changed := map[string]string{}
	maps.Copy(changed, params)
	for name, value := range values {
		changed[name] = strconv.Itoa(value)
	}
	return changed
}
