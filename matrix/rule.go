package matrix

import (
	"fmt"
	"reflect"

	"go.yaml.in/yaml/v4"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// maxRules bounds exclude and include, each.
const maxRules = 1000

// rules reads the list of rules under a key.
func (r *reader) rules(s section, key string, axes selection) []selection {
	n := s.value(key)
	if n == nil {
		return nil
	}
	n = follow(n)
	switch {
	case isNull(n):
		r.fail(n, "%s is null; remove the key, or write [] for no rules", key)
		return nil
	case n.Kind != yaml.SequenceNode:
		r.fail(n, "%s is %s; it needs a list of rules, each a mapping of axes", key, kindOf(n))
		return nil
	case len(n.Content) > maxRules:
		r.fail(n, "%s has %d rules; at most %d are allowed", key, len(n.Content), maxRules)
		return nil
	}
	var rules []selection
	for i, item := range n.Content {
		path := fmt.Sprintf("%s[%d]", key, i)
		before := len(r.problems)
		rule, ok := r.section(item, path, reflect.TypeFor[FileRule]())
		if !ok {
			continue
		}
		if len(rule.node.Content) == 0 {
			r.fail(rule.node, "%s names no axis, so it would mean every cell; give it at least one", path)
			continue
		}
		rules = append(rules, r.selection(rule, before, &ruleScope{axes: axes, isExclude: key == "exclude"}))
	}
	return rules
}

// judgeExcludes reports each rule that matches nothing, and gives notice of values
// in it that no cell has: both are most likely typing mistakes. A rule matches
// exactly when it has a value of every axis that it names.
func (r *reader) judgeExcludes(rules []selection, axes selection) {
	for axis, name := range axisNames() {
		if len(rules) == 0 || axes.broken[axis] {
			continue
		}
		known := setOf(axes.values[axis])
		have := values(axes.values[axis])
		for _, rule := range rules {
			places, isAnyKnown := findUnknown(rule.values[axis], known)
			switch {
			case rule.broken[axis], len(places) == 0:
			case !isAnyKnown:
				r.fail(places[0], "this rule matches no cell: %s has %s", name, have)
			default:
				for _, at := range places {
					r.notice(at, "no cell has this %s: the axis has %s", name, have)
				}
			}
		}
	}
}

// findUnknown returns the places of the values that are not known. A range is one place.
func findUnknown(entries []entry, known map[string]bool) (places []*yaml.Node, isAnyKnown bool) {
	for _, e := range entries {
		if known[e.text] {
			isAnyKnown = true
		} else if len(places) == 0 || places[len(places)-1] != e.at {
			places = append(places, e.at)
		}
	}
	return places, isAnyKnown
}

// values lists an axis for a message, in the order of the file.
func values(entries []entry) string {
	const shown = 8
	texts := lists.Map(entries, func(e entry) string {
		if e.vars != nil {
			return "{" + proto.EnvString(e.vars) + "}"
		}
		return e.text
	})
	return lists.JoinFirst(texts, shown)
}
