package matrix

import (
	"fmt"
	"slices"

	"go.yaml.in/yaml/v4"
)

// entry is one value and the place where it is written.
type entry[T any] struct {
	at    *yaml.Node
	value T
}

// list reads one value or a list of values. It returns nil for an unset key and
// for one whose values are all bad; an empty list is a problem.
func list[T any](r *reader, s section, key string, read func(*yaml.Node, string) (T, bool)) []entry[T] {
	n := s.value(key)
	if n == nil {
		return nil
	}
	n = follow(n)
	name := s.name(key)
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
	var entries []entry[T]
	for _, item := range items {
		item = follow(item)
		if isNull(item) && key != "chunk_size" && key != "env" {
			r.fail(item, "%s has an empty item; give it a value or remove it", name)
			continue
		}
		if value, ok := read(item, name); ok {
			entries = append(entries, entry[T]{item, value})
		}
	}
	return entries
}

// distinct drops repeated values, with a notice for each.
func distinct[T any](r *reader, name string, entries []entry[T]) []entry[T] {
	seen := map[any]*yaml.Node{}
	kept := entries[:0:0]
	for _, e := range entries {
		if first, ok := seen[keyOf(e.value)]; ok {
			r.notice(e.at, "%s: this value is listed twice%s and counts once", name, onLine(first))
			continue
		}
		seen[keyOf(e.value)] = e.at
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

func setOf[T any, K comparable](entries []entry[T], key func(T) K) map[K]bool {
	if entries == nil {
		return nil
	}
	set := make(map[K]bool, len(entries))
	for _, e := range entries {
		set[key(e.value)] = true
	}
	return set
}

func inOrder[T any](entries []entry[T], compare func(a, b T) int) []entry[T] {
	return slices.SortedFunc(slices.Values(entries), func(a, b entry[T]) int { return compare(a.value, b.value) })
}
