package matrix

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// fromKubernetes returns the items of env with the entries of a Kubernetes manifest, which have a name and a value,
// rewritten as mappings of variables. As in a pod, entries that follow each other form one environment.
func (r *reader) fromKubernetes(n *yaml.Node, path string) *yaml.Node {
	n = follow(n)
	if isManifestEntry(n) {
		return r.mergeEntries([]*yaml.Node{n}, path)
	}
	if n.Kind != yaml.SequenceNode || !slices.ContainsFunc(n.Content, hasManifestEntries) {
		return n
	}
	rewritten := *n
	rewritten.Content = nil
	for items := n.Content; len(items) > 0; {
		item := follow(items[0])
		count := countManifestEntries(items)
		if count > 0 {
			item = r.mergeEntries(items[:count], path)
		} else if hasManifestEntries(item) {
			item = r.mergeEntries(item.Content, path)
		}
		rewritten.Content = append(rewritten.Content, item)
		items = items[max(count, 1):]
	}
	return &rewritten
}

// isManifestEntry reports whether a node is a mapping with the key name, and either a value or nothing else.
func isManifestEntry(n *yaml.Node) bool {
	n = follow(n)
	if n.Kind != yaml.MappingNode || lookup(n, "name") == nil {
		return false
	}
	hasValue := slices.ContainsFunc([]string{"value", "values", "valueFrom"}, func(key string) bool {
		return lookup(n, key) != nil
	})
	return hasValue || len(n.Content) == 2
}

// hasManifestEntries reports whether an item is an entry, or a whole list of them.
func hasManifestEntries(item *yaml.Node) bool {
	item = follow(item)
	if item.Kind != yaml.SequenceNode {
		return isManifestEntry(item)
	}
	return len(item.Content) > 0 && countManifestEntries(item.Content) == len(item.Content)
}

// countManifestEntries returns how many entries the items begin with.
func countManifestEntries(items []*yaml.Node) int {
	count := 0
	for count < len(items) && isManifestEntry(items[count]) {
		count++
	}
	return count
}

// mergeEntries returns one mapping for some entries. A name that is repeated gets the list of its values.
func (r *reader) mergeEntries(entries []*yaml.Node, path string) *yaml.Node {
	merged := *follow(entries[0])
	merged.Content = nil
	var names []string
	positions := map[string]int{}
	for _, e := range entries {
		name, value, others := r.splitEntry(follow(e), path)
		if value == nil {
			continue
		}
		position, isRepeated := positions[name.Value]
		if isRepeated {
			merged.Content[position] = appendValue(merged.Content[position], value)
		} else {
			merged.Content = append(merged.Content, name, value)
			positions[name.Value] = len(merged.Content) - 1
			names = append(names, name.Value)
		}
		merged.Content = append(merged.Content, others...)
	}
	if len(names) > 1 {
		r.notice(&merged, "%s: %s are set together, as in a pod; to try each by itself, write each item as NAME: VALUE",
			path, strings.Join(names, " and "))
	}
	return &merged
}

// splitEntry returns an entry's name and value, and its other keys with their values. Those are usually the rest of
// a value that was cut at a comma. The value is nil after a problem.
func (r *reader) splitEntry(e *yaml.Node, path string) (name, value *yaml.Node, others []*yaml.Node) {
	for i := 0; i+1 < len(e.Content); i += 2 {
		key := follow(e.Content[i]).Value
		content := follow(e.Content[i+1])
		isValue := key == "value" || key == "values"
		switch {
		case key == "name" && name == nil:
			name = content
		case isValue && value == nil:
			value = content
		case key == "name" || isValue:
			r.fail(e.Content[i], "%s: %s is given twice in one entry; begin each entry with a hyphen", path, key)
			return nil, nil, nil
		default:
			others = append(others, e.Content[i], content)
		}
	}
	if value == nil {
		r.fail(e, "%s: %s has no value; write it under value, since a matrix cannot read one from a cluster",
			path, name.Value)
	}
	return name, value, others
}

// appendValue returns a list of a variable's earlier values and one more value or list.
func appendValue(earlier, value *yaml.Node) *yaml.Node {
	list := &yaml.Node{Kind: yaml.SequenceNode, Line: earlier.Line, Column: earlier.Column}
	for _, n := range []*yaml.Node{earlier, value} {
		if n.Kind == yaml.SequenceNode {
			list.Content = append(list.Content, n.Content...)
		} else {
			list.Content = append(list.Content, n)
		}
	}
	return list
}
