package matrix

import (
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// A rule can select values of an axis by a condition, such as ">8192", in place of listing them.

const decimal = `(\d{1,12}(?:\.\d{1,12})?(?:e-?\d{1,2})?)`

var (
	comparison = lazyregexp.New(`^(<=|>=|<|>|!=) ?` + decimal + `$`)
	// closedRange has both its ends, as in 128..512. upwards and downwards have one.
	closedRange = lazyregexp.New(`^` + decimal + ` ?(?:\.\.\.?|-|–|—|to|:) ?` + decimal + `$`)
	upwards     = lazyregexp.New(`^` + decimal + ` ?(?:\.\.\.?|\+)$`)
	downwards   = lazyregexp.New(`^\.\.\.? ?` + decimal + `$`)

	// bareComparison is one that YAML takes for the start of a block of text.
	bareComparison = lazyregexp.New(`[:\[,-] *>=? ?\d`)

	plainSigns = strings.NewReplacer("≥", ">=", "≤", "<=", "≠", "!=")
)

// conditionForms says how a rule selects numbers.
const conditionForms = `write one value, a list like [128, 256], or a comparison in quotes like ">256"`

// ruleScope is what a rule is read against.
type ruleScope struct {
	axes selection
	// isExclude says that the rule can only name values of the axes. An include rule can add others, so a range
	// without a step has no clear meaning there.
	isExclude bool
}

// condition reports whether a number is selected.
type condition func(float64) bool

// parseCondition returns nil for a node that is no condition.
func (scope *ruleScope) parseCondition(n *yaml.Node) condition {
	text := plainSigns.Replace(untaggedText(n))
	if m := comparison().FindStringSubmatch(text); m != nil {
		return compareWith(m[1], m[2])
	}
	if m := upwards().FindStringSubmatch(text); m != nil {
		return compareWith(">=", m[1])
	}
	if m := downwards().FindStringSubmatch(text); m != nil {
		return compareWith("<=", m[1])
	}

	m := closedRange().FindStringSubmatch(text)
	if m == nil || !scope.isExclude {
		return nil
	}
	from := compareWith(">=", m[1])
	to := compareWith("<=", m[2])
	return func(v float64) bool { return from(v) && to(v) }
}

func compareWith(sign, number string) condition {
	limit, _ := strconv.ParseFloat(number, 64) //nolint:errcheck // it has matched decimal
	return func(v float64) bool {
		switch {
		case v == limit:
			return sign == "<=" || sign == ">="
		case v < limit:
			return sign[0] != '>'
		}
		return sign[0] != '<'
	}
}

// ruleNumbers reads what a rule gives for an axis of numbers: values, conditions, or a list of both.
func (r *reader) ruleNumbers(n *yaml.Node, name string, axis int, scope *ruleScope) []entry {
	n = unwrapValues(n)
	if n.Kind == yaml.MappingNode {
		r.fail(n, "%s is a mapping; %s", name, conditionForms)
		return nil
	}
	if n.Style&yaml.FoldedStyle != 0 && n.Value == "" { // as YAML reads >8
		r.fail(n, "%s is empty; %s", name, conditionForms)
		return nil
	}

	items := []*yaml.Node{n}
	if n.Kind == yaml.SequenceNode {
		items = n.Content
	}
	isCondition := func(item *yaml.Node) bool { return scope.parseCondition(follow(item)) != nil }
	conditions := lists.Keep(items, isCondition)
	if len(conditions) == 0 {
		return r.axisValues(n, name, axis)
	}

	var entries []entry
	if len(conditions) < len(items) {
		others := r.like(n, "")
		others.Kind = yaml.SequenceNode
		others.Content = slices.DeleteFunc(slices.Clone(items), isCondition)
		entries = r.axisValues(others, name, axis)
	}
	if scope.axes.at == nil || scope.axes.broken[axis] { // that has been reported
		return entries
	}

	isTaken := setOf(append([]entry{}, entries...))
	for _, item := range conditions {
		at := follow(item)
		holds := scope.parseCondition(at)
		selected := lists.Keep(scope.axes.values[axis], func(e entry) bool { return holds(float64(e.number)) })
		if len(selected) == 0 {
			r.fail(at, "%s: %q selects no value, since the axis has %s", name, at.Value,
				values(scope.axes.values[axis]))
		}
		for _, e := range selected {
			if !isTaken[e.text] {
				isTaken[e.text] = true
				entries = append(entries, entry{at: at, text: e.text, number: e.number})
			}
		}
	}
	return entries
}

// selectParams returns the values that a condition selects among those of a parameter. It returns false if the item
// is a value: if it is no condition, the axis has this very text, or the parameter is not a number.
func (r *reader) selectParams(p parameter, item *yaml.Node) (choices []choice, isCondition bool) {
	if p.scope == nil || !p.takesRanges() {
		return nil, false
	}
	holds := p.scope.parseCondition(item)
	have := sortedTexts(slices.Values(lists.Map(p.scope.axes.values[paramsAxis], func(e entry) string {
		return e.vars[p.name]
	})))
	if holds == nil || slices.Contains(have, item.Value) {
		return nil, false
	}

	for _, text := range have {
		number, err := strconv.ParseFloat(text, 64)
		isCondition = isCondition || err == nil
		if err == nil && holds(number) {
			choices = append(choices, choice{value: item, text: text})
		}
	}
	if isCondition && len(choices) == 0 {
		const shown = 8
		r.fail(item, "%s: %q selects no value, since the axis has %s", p.place, item.Value,
			lists.JoinFirst(have, shown))
	}
	return choices, isCondition
}
