package matrix

import (
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// Bounds of one environment: far above any real use, far below what a process
// can be given.
const (
	maxVariables = 64
	maxEnvValue  = 4096
)

// pair is one variable of an item of env.
type pair struct {
	key  *yaml.Node
	name string
	// choices has one value, or those of a list.
	choices []choice
	// rest is what YAML cut off the value at a comma, piece by piece.
	rest []string
}

// choice is one value of a variable. A null in a list leaves the variable unset.
type choice struct {
	value *yaml.Node
	text  string
	unset bool
}

// environments reads one item of an env list: a mapping of variables, or the text of tables and overrides, KEY=VALUE
// pairs separated by single spaces. It returns an environment for each combination of the variables' values.
func (r *reader) environments(n *yaml.Node, path string) []entry {
	before := len(r.problems)
	var pairs []pair
	switch {
	case isNull(n):
		r.fail(n, "%s has an empty item; write {} for the default settings", path)
	case n.Kind == yaml.MappingNode:
		pairs = r.variables(n, path)
	case n.Kind == yaml.ScalarNode:
		pairs = r.pairs(n, path)
	default:
		r.fail(n, "%s has a list as an item; an item is a mapping of variables, {} for the default settings", path)
	}
	if len(pairs) > maxVariables {
		r.fail(n, "%s: %d variables in one item; at most %d are allowed", path, len(pairs), maxVariables)
		return nil
	}
	seen := map[string]bool{}
	for _, p := range pairs {
		if seen[p.name] {
			r.fail(p.key, "%s: %s is set twice in one item", path, p.name)
		}
		seen[p.name] = true
		if len(p.rest) == 0 {
			r.variable(p, path)
		}
	}
	entries := r.multiply(n, pairs, path)
	r.bothNames(n, entries, path)
	if len(r.problems) > before {
		return nil
	}
	return entries
}

// variables reads a mapping. A value that YAML cut at a comma shows as keys
// without values; they are reported once, with the whole value in quotes.
func (r *reader) variables(n *yaml.Node, path string) []pair {
	var pairs []pair
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i]
		value := unwrapValues(n.Content[i+1])
		name, ok := r.key(key)
		if !ok {
			continue
		}
		piece := name
		if !isNull(value) {
			piece += ":" + value.Value
		}
		cut := value.Kind == yaml.ScalarNode && isTail(piece) || isNull(value) && n.Style&yaml.FlowStyle != 0
		switch {
		case cut && len(pairs) > 0:
			last := &pairs[len(pairs)-1]
			last.rest = append(last.rest, piece)
		case isNull(value):
			r.fail(value, `%s: %s is null; leave it out for unset, write "" for set to the empty text`, path, name)
		case value.Kind == yaml.SequenceNode:
			if choices := r.listValue(value, path, name); len(choices) > 0 {
				pairs = append(pairs, pair{key: key, name: name, choices: choices})
			}
		case value.Kind == yaml.MappingNode:
			r.mappingValue(value, path, name)
		default:
			if text, ok := r.text(value, path+"."+name); ok {
				pairs = append(pairs, pair{key: key, name: name, choices: []choice{{value: value, text: text}}})
			}
		}
	}
	for _, p := range pairs {
		if len(p.rest) > 0 {
			r.failCutValue(p, path)
		}
	}
	return pairs
}

// withoutTails returns a list of environments without the items that are only
// the rest of the item before, cut off at a comma, as in [A=b:1,c:2]. Each run of
// them is one problem that shows the whole in quotes. It returns nil when nothing
// else was in the list.
func (r *reader) withoutTails(n *yaml.Node, path string) *yaml.Node {
	if n = follow(n); n.Kind != yaml.SequenceNode {
		return n
	}
	kept := *n
	kept.Content = nil
	for i := 0; i < len(n.Content); i++ {
		head := follow(n.Content[i])
		pieces, first := []string{head.Value}, i+1
		for head.Kind == yaml.ScalarNode && i+1 < len(n.Content) && isTail(n.Content[i+1].Value) {
			i++
			pieces = append(pieces, n.Content[i].Value)
		}
		if first <= i {
			r.failCutItem(n.Content[first], path, pieces)
			continue
		}
		kept.Content = append(kept.Content, n.Content[i])
	}
	if len(kept.Content) == 0 && len(n.Content) > 0 {
		return nil
	}
	return &kept
}

// pairs reads KEY=VALUE pairs out of one text.
func (r *reader) pairs(n *yaml.Node, path string) []pair {
	text, ok := r.text(n, path)
	switch {
	case !ok:
		return nil
	case strings.TrimSpace(text) == "":
		r.fail(n, "%s has an empty item; write {} for the default settings", path)
		return nil
	case workspaceForm.MatchString(text):
		r.fail(n, `%s: %q names no variable; write "%s=%s"`, path, text, workspaceConf, text)
		return nil
	case isTail(text):
		r.fail(n, `%s: %q names no variable; write "%s=%s"`, path, text, allocator.EnvConf, text)
		return nil
	}
	var pairs []pair
	for _, part := range strings.Split(text, " ") {
		name, value, ok := strings.Cut(part, "=")
		if !ok {
			r.fail(n, "%s: %q is not KEY=VALUE; an item is a mapping, or KEY=VALUE pairs with single spaces between them", path, part)
			return nil
		}
		pairs = append(pairs, pair{key: n, name: name, choices: []choice{{value: n, text: value}}})
	}
	return pairs
}

func (r *reader) mappingValue(n *yaml.Node, path, name string) {
	var parts []string
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := follow(n.Content[i]), follow(n.Content[i+1])
		part := key.Value
		if !isNull(value) {
			part += ":" + value.Value
		}
		parts = append(parts, part)
	}
	r.fail(n, `%s.%s is a mapping; a value is text, written without a space after the colon: %s: "%s"`, path, name, name, strings.Join(parts, ","))
}

// workspaceForm is what cuBLAS reads: :SIZE:COUNT, once or more.
var workspaceForm = regexp.MustCompile(`^(:[0-9]+:[0-9]+)+$`)

// isTail reports whether a text can only be the rest of an allocator setting:
// one of its options with a value.
func isTail(text string) bool {
	at := strings.IndexAny(text, ":=")
	return at > 0 && slices.Contains(allocator.Keys(), strings.TrimSpace(text[:at]))
}

// whole puts the pieces of a value together again. Workspaces follow one
// another without a comma.
func whole(head string, rest []string) string {
	pieces := append([]string{head}, rest...)
	if slices.ContainsFunc(pieces, func(piece string) bool { return !workspaceForm.MatchString(piece) }) {
		return strings.Join(pieces, ",")
	}
	return strings.Join(pieces, "")
}

var variableName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// variable checks one variable: its name, who owns it, and its values.
func (r *reader) variable(p pair, path string) {
	if !variableName.MatchString(p.name) {
		r.fail(p.key, "%s: %q is not a valid variable name; names have letters, digits and _ "+
			"and do not begin with a digit", path, p.name)
		return
	}
	if reason := owner(p.name); reason != "" {
		r.fail(p.key, "%s: %s cannot be an axis: %s", path, p.name, reason)
		return
	}
	r.warnOfMisspeltName(p, path)
	for _, c := range p.choices {
		if !c.unset {
			r.value(p.name, c, path+"."+p.name)
		}
	}
}

// value checks one value of a variable. name is the variable's place in the file.
func (r *reader) value(variable string, c choice, name string) {
	switch {
	case strings.ContainsAny(c.text, "\n\r"):
		r.fail(c.value, "%s has a line break in its value; write it on one line", name)
	case strings.ContainsFunc(c.text, func(c rune) bool { return isControl(c) && c != '\t' }):
		r.fail(c.value, "%s has a NUL or another control character in its value", name)
	case len(c.text) > maxEnvValue:
		r.fail(c.value, "%s has %d bytes in its value; at most %d are allowed", name, len(c.text), maxEnvValue)
	case isAllocatorVariable(variable):
		r.allocatorSettings(c, name)
	case variable == workspaceConf && !workspaceForm.MatchString(c.text):
		r.fail(c.value, "%s: %q is not of the form :SIZE:COUNT, repeated as needed; "+
			"torch would warn and use its default%s", name, c.text, workspaceCure(c.text))
	}
}

func isAllocatorVariable(name string) bool {
	return name == allocator.EnvConf || name == allocator.EnvConfNew
}

// workspaceConf is the variable that sizes cuBLAS's own memory.
const workspaceConf = "CUBLAS_WORKSPACE_CONFIG"

func workspaceCure(text string) string {
	if workspaceForm.MatchString(":" + text) {
		return `; write ":` + text + `"`
	}
	return ""
}

// bothNames checks the two names of the allocator's variable: some versions of
// torch read one, some the other, so two values would mean two settings.
func (r *reader) bothNames(n *yaml.Node, environments []entry, path string) {
	var differ, lacksOldName bool
	for _, e := range environments {
		old, oldSet := e.vars[allocator.EnvConf]
		fresh, freshSet := e.vars[allocator.EnvConfNew]
		if oldSet && freshSet && old != fresh {
			differ = true
		}
		if freshSet && !oldSet {
			lacksOldName = true
		}
	}
	switch {
	case differ:
		r.fail(n, "%s: %s and %s are set to different values; set both to the same one, or one of them",
			path, allocator.EnvConf, allocator.EnvConfNew)
	case lacksOldName:
		r.notice(n, "%s: some versions of torch ignore %s on CUDA; set %s to the same value beside it",
			path, allocator.EnvConfNew, allocator.EnvConf)
	}
}
