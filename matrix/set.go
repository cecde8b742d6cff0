package matrix

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// maxOverrides is far above any real use. Each may copy what those before it have set.
const maxOverrides = 1000

// override puts the values of --set into the tree, before anything is checked:
// what comes out is read like any file. Problems with a value carry the
// override's text in the place of a line.
func (r *reader) override(root *yaml.Node, sets []string) {
	if len(sets) == 0 || root.Kind != yaml.MappingNode {
		return
	}
	if r.isNew && (len(sets) > maxOverrides || len(strings.Join(sets, "")) > MaxSource) {
		r.report(0, 0, fmt.Sprintf("there may be at most %d overrides, with %d bytes in all: put them into the file",
			maxOverrides, MaxSource))
		return
	}
	r.origin = map[*yaml.Node]string{}
	replaced := map[string]bool{} // the axes env and params: the first override replaces, later ones append
	for _, set := range sets {
		path, text, ok := strings.Cut(set, "=")
		reason := "an override is path=value, for example axes.seq_len=128,256"
		if ok {
			reason = r.overrideOne(root, path, text, replaced[path])
		}
		replaced[path] = path == "axes.env" || path == "axes.params"
		if reason != "" {
			r.problems = append(r.problems, Problem{Message: reason, Excerpt: excerptOf(set)})
		}
	}
}

// overrideOne sets one path and returns why it cannot, "" when it is done.
func (r *reader) overrideOne(root *yaml.Node, path, text string, appends bool) string {
	set := path + "=" + text
	isParamAxis := strings.HasPrefix(path, "axes.params.")
	if reason := explainCutQuotes(path, text); r.isNew && isParamAxis && reason != "" {
		return reason
	}
	value, reason := r.overrideValue(path, text, set)
	if reason != "" {
		return reason
	}
	keys := strings.Split(path, ".")
	if name, isParam := strings.CutPrefix(path, "axes.params."); isParam {
		return r.overrideParam(root, name, value, set)
	}
	if name, isParam := strings.CutPrefix(path, "workload.params."); isParam { // its name may have dots
		keys = []string{"workload", "params", name}
	}
	last := len(keys) - 1
	parent := r.descend(root, keys[:last], set)
	if parent == nil {
		return fmt.Sprintf("the file has no mapping under %s to set a key in", strings.Join(keys[:last], "."))
	}
	if list := lookup(parent, keys[last]); appends && list != nil {
		list.Content = append(list.Content, value.Content...)
		return ""
	}
	r.put(parent, keys[last], value, set)
	return ""
}

// overrideParam sets the values of one parameter in each item of the axis params, and returns why it cannot.
func (r *reader) overrideParam(root *yaml.Node, name string, values *yaml.Node, set string) string {
	axes := r.descend(root, []string{"axes"}, set)
	if axes == nil {
		return "the file has no mapping under axes to set a key in"
	}
	items := []*yaml.Node{r.made(yaml.MappingNode, "", set)}
	written := lookup(axes, "params")
	isList := written != nil && follow(written).Kind == yaml.SequenceNode
	if isList {
		items = follow(written).Content
	} else if written != nil && !isNull(written) {
		items = []*yaml.Node{written}
	}
	list := r.made(yaml.SequenceNode, "", set)
	for _, item := range items {
		changed := new(*follow(item)) // a rule may share it through an anchor
		if changed.Kind == yaml.ScalarNode && strings.Contains(changed.Value, "=") {
			changed = r.splitPairs(follow(item))
		}
		if changed.Kind == yaml.MappingNode {
			changed.Content = slices.Clone(changed.Content)
			r.put(changed, name, values, set)
		}
		if origin, isOverride := r.origin[follow(item)]; isOverride {
			r.origin[changed] = origin
		}
		list.Content = append(list.Content, changed)
	}
	if isList {
		r.put(axes, "params", list, set)
	} else { // quotes mean something else in a list
		r.put(axes, "params", list.Content[0], set)
	}
	return ""
}

// excerptOf shows an override below a problem with it.
func excerptOf(set string) string { return "      | --set " + set }

// overrideValue makes the node that a path is set to: a list for an axis, no
// rules for exclude and include, and plain text for everything else.
func (r *reader) overrideValue(path, text, set string) (*yaml.Node, string) {
	axis, isAxis := strings.CutPrefix(path, "axes.")
	switch {
	case path == "axes.env" || path == "axes.params":
		// Commas belong to the value, and the empty text is the default settings.
		list, item := r.made(yaml.SequenceNode, "", set), r.made(yaml.ScalarNode, text, set)
		if text == "" || text == "{}" {
			item = r.made(yaml.MappingNode, "", set)
		}
		list.Content = []*yaml.Node{item}
		return list, ""
	case strings.HasPrefix(path, "env.") || strings.HasPrefix(path, "axes.env."):
		name := path[strings.LastIndexByte(path, '.')+1:]
		return nil, fmt.Sprintf("%s cannot be set by itself; set all variables at once: axes.env=%s=%s", path, name, text)
	case isAxis && (slices.Contains(axisNames(), axis) || strings.HasPrefix(axis, "params.")):
		list := r.made(yaml.SequenceNode, "", set)
		if text != "" {
			for part := range strings.SplitSeq(text, ",") {
				list.Content = append(list.Content, r.made(yaml.ScalarNode, strings.TrimSpace(part), set))
			}
		}
		return list, ""
	case path == "exclude" || path == "include":
		if text != "[]" {
			return nil, path + " can only be emptied here: " + path + "=[]; rules are written in the file"
		}
		return r.made(yaml.SequenceNode, "", set), ""
	case strings.HasPrefix(path, "workload.params.") || slices.Contains(settable(), path):
		return r.made(yaml.ScalarNode, text, set), ""
	}
	known := append(settable(), "axes.params.NAME", "workload.params.NAME", "exclude", "include")
	message := fmt.Sprintf("there is no key %q to set; valid keys: %s.", path, strings.Join(known, ", "))
	if word, ok := Nearest(path, known); ok {
		message = fmt.Sprintf("there is no key %q to set; did you mean %q?", path, word)
	}
	if isAxis {
		return nil, fmt.Sprintf("%s A setting of the workload itself is axes.params.%s", message, axis)
	}
	return nil, strings.TrimSuffix(message, ".")
}

// settable lists the paths of single values and axes, in the order of File.
func settable() []string {
	var paths []string
	shape := reflect.TypeFor[File]()
	for i, key := range keysOf(shape) {
		switch field := shape.Field(i).Type; {
		case field.Kind() == reflect.String:
			paths = append(paths, key)
		case field.Kind() == reflect.Struct:
			for _, inner := range keysOf(field) {
				if key+"."+inner != "workload.params" {
					paths = append(paths, key+"."+inner)
				}
			}
		}
	}
	return paths
}

func (r *reader) made(kind yaml.Kind, value, set string) *yaml.Node {
	n := &yaml.Node{Kind: kind, Value: value}
	if kind == yaml.ScalarNode {
		n.Tag = "!!str"
	}
	r.origin[n] = set
	return n
}

// descend follows keys through mappings and makes those that are not there. It
// returns nil where something else than a mapping is in the way.
func (r *reader) descend(n *yaml.Node, keys []string, set string) *yaml.Node {
	for _, key := range keys {
		next := lookup(n, key)
		if next == nil || isNull(next) {
			next = r.made(yaml.MappingNode, "", set)
			r.put(n, key, next, set)
		}
		if n = follow(next); n.Kind != yaml.MappingNode {
			return nil
		}
	}
	return n
}

// put sets a key of a mapping: in the place where it is, or as a new one.
func (r *reader) put(n *yaml.Node, key string, value *yaml.Node, set string) {
	for i := 0; i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			n.Content[i+1] = value
			return
		}
	}
	n.Content = append(n.Content, r.made(yaml.ScalarNode, key, set), value)
}

func lookup(n *yaml.Node, key string) *yaml.Node {
	for i := 0; i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return n.Content[i+1]
		}
	}
	return nil
}
