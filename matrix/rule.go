package matrix

import (
	"fmt"
	"reflect"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// maxRules bounds exclude and include, each.
const maxRules = 1000

// rules reads the list of rules under a key.
func (r *reader) rules(s section, key string) []selection {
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
		rules = append(rules, r.selection(rule, before))
	}
	return rules
}

// judgeExclude reports a rule that matches nothing, and gives notice of values
// in it that no cell has: both are most likely typing mistakes. A rule matches
// exactly when it has a value of every axis that it names.
func (r *reader) judgeExclude(rule, axes selection) {
	for axis, name := range axisNames() {
		have, known := axes.values[axis], setOf(axes.values[axis])
		unknown := slices.DeleteFunc(slices.Clone(rule.values[axis]), func(e entry) bool { return known[e.text] })
		switch {
		case rule.broken[axis], axes.broken[axis], len(unknown) == 0:
		case len(unknown) == len(rule.values[axis]):
			r.fail(unknown[0].at, "this rule matches no cell: %s has %s", name, values(have))
		default:
			for _, e := range unknown {
				r.notice(e.at, "no cell has this %s: the axis has %s", name, values(have))
			}
		}
	}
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
