package matrix

import (
	"fmt"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v4"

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

func judge[T any](r *reader, axis string, rule, have []entry[T]) {
	var unknown []entry[T]
	known := map[any]bool{}
	for _, e := range have {
		known[keyOf(e.value)] = true
	}
	for _, e := range rule {
		if !known[keyOf(e.value)] {
			unknown = append(unknown, e)
		}
	}
	switch {
	case len(unknown) == 0:
	case len(unknown) == len(rule):
		r.fail(unknown[0].at, "this rule matches no cell: %s has %s", axis, values(have))
	default:
		for _, e := range unknown {
			r.notice(e.at, "no cell has this %s: the axis has %s", axis, values(have))
		}
	}
}

// values lists an axis for a message, in the order of the file.
func values[T any](entries []entry[T]) string {
	const shown = 8
	var texts []string
	for _, e := range entries[:min(shown, len(entries))] {
		switch v := any(e.value).(type) {
		case environment:
			texts = append(texts, "{"+proto.EnvString(v.vars)+"}")
		default:
			texts = append(texts, fmt.Sprint(v))
		}
	}
	if extra := len(entries) - shown; extra > 0 {
		texts = append(texts, fmt.Sprintf("and %d more", extra))
	}
	return strings.Join(texts, ", ")
}
