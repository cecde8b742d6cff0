package matrix

import (
	"fmt"

	"go.yaml.in/yaml/v4"
)

// list reads one value or a list of values. It returns nil for an unset key and
// for one whose values are all bad; an empty list is a problem.
func (r *reader) list(n *yaml.Node, name string, axis int) []entry {
	if n == nil {
		return nil
	}
	n = follow(n)
	items := []*yaml.Node{n}
	switch {
	case isNull(n):
		r.fail(n, "%s is null; remove the key to leave it unset, or give it values", name)
		return nil
	case n.Kind == yaml.SequenceNode && len(n.Content) == 0:
		r.fail(n, "%s is an empty list, so there would be no cell; remove the key to leave it unset", name)
		return nil
	case n.Kind == yaml.SequenceNode:
		items = n.Content
	}
	var entries []entry
	for _, item := range items {
		item = follow(item)
		if axis == envAxis {
			entries = append(entries, r.environments(item, name)...)
			continue
		}
		if isNull(item) && axis != chunkAxis {
			r.fail(item, "%s has an empty item; give it a value or remove it", name)
			continue
		}
		if e, ok := r.entry(item, name, axis); ok {
			entries = append(entries, e)
		}
	}
	return entries
}

// distinct drops repeated values, with a notice for each.
func (r *reader) distinct(name string, entries []entry) []entry {
	seen := map[string]*yaml.Node{}
	kept := entries[:0:0]
	for _, e := range entries {
		if first, ok := seen[e.text]; ok {
			r.notice(e.at, "%s: this value is listed twice%s and counts once", name, onLine(first))
			continue
		}
		seen[e.text] = e.at
		kept = append(kept, e)
	}
	return kept
}

// onLine names a node's line, where it has one: overrides have none.
func onLine(n *yaml.Node) string {
	if n.Line == 0 {
		return ""
	}
	return fmt.Sprintf(" (line %d)", n.Line)
}

// setOf returns the texts of entries; nil for an axis that was left out.
func setOf(entries []entry) map[string]bool {
	if entries == nil {
		return nil
	}
	set := make(map[string]bool, len(entries))
	for _, e := range entries {
		set[e.text] = true
	}
	return set
}
