package matrix

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// An upper limit is tested by an ordinary cell with a smaller value, and not by a check run, because another value is
// another job. So the test follows edits and rollouts like any cell. The price is three runs in place of one, and that
// a question has to try the swept values in turn.

const upperLimitsPath = "workload.upper_limits"

// limitTests are the combinations of parameters that test a matrix's upper limits.
type limitTests struct {
	// at is the node of workload.upper_limits, or nil.
	at *yaml.Node
	// smaller has the tests of each listed combination, by its text. Each has a smaller value for one of the limits.
	smaller map[string][]entry
}

// upperLimits reads workload.upper_limits, and chooses the values that test them. It needs the spec's parameters.
func (r *reader) upperLimits(spec *Spec) {
	at := spec.limitTests.at
	if at == nil || spec.axes.broken[paramsAxis] {
		return
	}
	names := r.upperLimitNames(at)
	if len(names) > 0 && !spec.Workload.IsUsersOwn() {
		r.fail(follow(at), "%s is only for a command or a function of your own", upperLimitsPath)
		return
	}

	combinations := spec.listParams()
	count := len(combinations)
	spec.limitTests.smaller = map[string][]entry{}
	for _, name := range names {
		if why := refuseUpperLimit(name, combinations); why != "" {
			r.fail(follow(at), "%s: %s", upperLimitsPath, why)
			continue
		}

		limit := proto.UpperLimit{Name: name}
		for text, test := range chooseLimitTests(name, combinations) {
			spec.limitTests.smaller[text] = append(spec.limitTests.smaller[text], test)
			limit.Tested = append(limit.Tested, test.number)
			count++
		}
		slices.Sort(limit.Tested)
		limit.Tested = slices.Compact(limit.Tested)
		spec.UpperLimits = append(spec.UpperLimits, limit)
	}

	if count > maxVariants {
		r.fail(follow(at), "%s: with the smaller values that test them, the matrix has %d combinations of parameters, "+
			"and the limit is %d: list fewer values, since each also answers for those below it",
			upperLimitsPath, count, maxVariants)
	}
}

// upperLimitNames returns them sorted, each once.
func (r *reader) upperLimitNames(n *yaml.Node) (names []string) {
	items := []*yaml.Node{follow(n)}
	if items[0].Kind == yaml.SequenceNode {
		items = items[0].Content
	}
	for _, item := range items {
		text, _ := r.word(item, upperLimitsPath)
		// With --set, the whole list is one text.
		names = append(names, strings.FieldsFunc(text, func(c rune) bool { return strings.ContainsRune("[, ]", c) })...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// refuseUpperLimit says why a parameter cannot be one, or returns "".
func refuseUpperLimit(name string, combinations []entry) string {
	if proto.IsReservedParam(name) {
		return name + " is not a parameter; name one from axes.params or workload.params"
	}
	known := map[string]string{}
	for _, params := range combinations {
		maps.Copy(known, params.vars)
	}
	if _, isKnown := known[name]; !isKnown {
		return fmt.Sprintf("the matrix has no parameter %.80q; give its values under axes.params%s",
			name, suggestion(name, slices.Sorted(maps.Keys(known))))
	}

	for _, params := range combinations {
		if _, isValid := proto.ParseUpperLimit(params.vars[name]); !isValid {
			return fmt.Sprintf("%s must be a whole number from 1 in each combination of parameters", name)
		}
	}
	return ""
}

// chooseLimitTests returns the combination that tests an upper limit for each listed one, by the text of that. Its
// value, which is also its number, lies halfway down to the next listed value, or to 0. So [12, 48] gets 6 and 30.
//
// The value is never one that the matrix lists elsewhere, so that it alone tells a test from the other cells.
func chooseLimitTests(name string, combinations []entry) map[string]entry {
	valueOf := func(params entry) int {
		value, _ := proto.ParseUpperLimit(params.vars[name])
		return value
	}
	with := func(params entry, value int) entry {
		vars := maps.Clone(params.vars)
		vars[name] = strconv.Itoa(value)
		return entry{at: params.at, text: environmentText(vars), vars: vars, number: value}
	}
	listed := lists.Map(combinations, valueOf)

	tests := map[string]entry{}
	for _, alike := range lists.Group(combinations, func(params entry) string { return with(params, 0).text }) {
		slices.SortFunc(alike, func(a, b entry) int { return cmp.Compare(valueOf(a), valueOf(b)) })
		below := 0
		for _, params := range alike {
			value := below + (valueOf(params)-below)/2
			for value > below && slices.Contains(listed, value) {
				value--
			}
			if value > below {
				tests[params.text] = with(params, value)
			}
			below = valueOf(params)
		}
	}
	return tests
}

// addLimitTests adds the cells that test the upper limits to a matrix's sorted cells. Each job gets them at its middle
// size: the smallest may hide a difference behind the weights, and the largest may not fit the card.
func (r *reader) addLimitTests(spec *Spec, cells []proto.Cell) []proto.Cell {
	if len(spec.limitTests.smaller) == 0 {
		return cells
	}
	withoutSize := func(c proto.Cell) proto.CellID {
		c.SeqLen = 1
		c.Batch = 1
		return c.ID()
	}

	listed := len(cells)
	for _, sizes := range lists.Group(cells, withoutSize) {
		slices.SortStableFunc(sizes, func(a, b proto.Cell) int { return a.SeqLen*a.Batch - b.SeqLen*b.Batch })
		middle := sizes[len(sizes)/2]
		for _, params := range spec.limitTests.smaller[environmentText(middle.Workload.WithoutVersion().Params)] {
			test := middle
			test.Workload = withParams(middle.Workload, params)
			cells = append(cells, test)
		}
	}

	at := follow(spec.limitTests.at)
	if len(cells) > spec.MaxCells {
		r.fail(at, "%s: with the cells that test them, the sweep comes to %d cells; limits.max_cells is %d",
			upperLimitsPath, len(cells), spec.MaxCells)
	}
	r.notice(at, "%s adds %s, to test that a smaller value needs no more memory",
		upperLimitsPath, lists.Counted(len(cells)-listed, "cell"))
	slices.SortFunc(cells, proto.Cell.Compare)
	return cells
}
