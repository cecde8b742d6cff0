package matrix

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// ignoredVariables reads workload.ignore_env, and returns its names sorted. They are never set, so they may be those
// that axes.env refuses. n may be nil.
func (r *reader) ignoredVariables(n *yaml.Node) (names []string) {
	const path = "workload.ignore_env"
	if n == nil {
		return nil
	}
	items := []*yaml.Node{follow(n)}
	if items[0].Kind == yaml.SequenceNode {
		items = items[0].Content
	}
	for _, item := range items {
		text, _ := r.word(item, path)
		// With --set, the whole list is one text.
		listed := strings.FieldsFunc(text, func(c rune) bool { return strings.ContainsRune("[, ]", c) })
		if slices.ContainsFunc(listed, func(name string) bool { return !variableName.MatchString(name) }) {
			// The text is not quoted, since it may be NAME=secret.
			r.fail(follow(item), "%s takes only the names of variables, as in [LOG_LEVEL, RUN_NAME]", path)
		}
		names = append(names, listed...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
