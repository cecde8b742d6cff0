package matrix

import (
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// maxVariants is how many combinations of parameters a matrix may have. Each is a job of its own, whose files every
// agent watches and reports on.
const maxVariants = 256

// paramSet is one combination of the values that a file gives to some parameters.
type paramSet struct {
	at      *yaml.Node
	choices map[string]choice
	// isBroken says that a value or the workload could not be read.
	isBroken bool
}

// with returns the set with the values of another. One that the other leaves unset stays as it is.
func (s paramSet) with(other paramSet) paramSet {
	merged := paramSet{at: other.at, choices: map[string]choice{}}
	maps.Copy(merged.choices, s.choices)
	for name, c := range other.choices {
		if !c.unset {
			merged.choices[name] = c
		}
	}
	return merged
}

// String is the set for messages.
func (s paramSet) String() string {
	values := map[string]string{}
	for name, c := range s.choices {
		values[name] = c.text
		if c.unset {
			values[name] = "null"
		}
	}
	return "{" + proto.EnvString(values) + "}"
}

// paramSets reads what stands under params in the axes or in a rule: one item or a list of items, each with a value
// or a list of values for some parameters. It returns false after a problem.
func (r *reader) paramSets(n *yaml.Node, path string, w proto.Workload, scope *ruleScope) (sets []paramSet, ok bool) {
	before := len(r.problems)
	shared := parameter{workload: w, isListed: follow(n).Kind == yaml.SequenceNode, scope: scope}
	for _, item := range r.items(n, path) {
		pairs := r.paramPairs(follow(item), path, shared)
		if len(sets)+countCombinations(pairs, maxVariants) > maxVariants {
			r.failTooManyVariants(item, path)
			break
		}
		sets = append(sets, combineParams(follow(item), pairs)...)
	}
	return sets, len(r.problems) == before
}

func (r *reader) failTooManyVariants(at *yaml.Node, path string) {
	r.fail(at, "%s: the values come to more than %d combinations of parameters, which is the limit for a file; "+
		"list fewer values, or split the matrix", path, maxVariants)
}

// paramPairs reads one item: a mapping, or KEY=VALUE pairs separated by single spaces. It leaves out the parameters
// that have a problem. shared has what they all have in common.
func (r *reader) paramPairs(item *yaml.Node, path string, shared parameter) (pairs []pair) {
	if item.Kind == yaml.ScalarNode && strings.Contains(item.Value, "=") {
		item = r.splitPairs(item)
	}
	if item.Kind != yaml.MappingNode {
		r.fail(item, "%s has %s where it needs names with values, as in {precision: [float32, bfloat16]}",
			path, kindOf(item))
		return nil
	}
	if r.refuseCutList(item, path) {
		return nil
	}
	for _, p := range r.paramKeys(item, path, shared.workload) {
		param := shared
		param.name = p.name
		param.place = path + "." + p.name
		if choices := r.paramChoices(param, p.value); len(choices) > 0 {
			pairs = append(pairs, pair{key: p.key, name: p.name, choices: choices})
		}
	}
	return pairs
}

// splitPairs returns the mapping that a text of KEY=VALUE pairs stands for. A word without = continues the value
// before it. The text's quotes hold for each value.
func (r *reader) splitPairs(n *yaml.Node) *yaml.Node {
	mapping := r.like(n, "")
	mapping.Kind = yaml.MappingNode
	for word := range strings.SplitSeq(n.Value, " ") {
		name, value, isPair := strings.Cut(word, "=")
		if last := len(mapping.Content) - 1; !isPair && last > 0 {
			mapping.Content[last].Value += " " + word
		} else {
			valueNode := r.like(n, value)
			valueNode.Style = n.Style & quotedStyles
			mapping.Content = append(mapping.Content, r.like(n, name), valueNode)
		}
	}
	return mapping
}

// paramChoices reads the value or the list of values of one parameter. A null in a list leaves it unset.
func (r *reader) paramChoices(p parameter, n *yaml.Node) (choices []choice) {
	n = unwrapValues(n)
	p.isListed = p.isListed || n.Kind == yaml.SequenceNode
	items := r.items(n, p.place)
	r.refuseThousands(p, items)
	for _, item := range items {
		choices = append(choices, r.itemChoices(p, follow(item))...)
		if len(choices) > maxVariants { // the caller refuses that
			break
		}
	}
	return choices
}

// itemChoices reads one item of a parameter's list, which may be a range or have commas unless it is in quotes.
func (r *reader) itemChoices(p parameter, item *yaml.Node) (choices []choice) {
	switch {
	case isNull(item):
		return []choice{{value: item, unset: true}}
	case item.Kind == yaml.MappingNode && p.isOfCommand():
		r.fail(item, "%s has a mapping where it needs a value; write one value, a list like [2, 6] or a range like "+
			"2..8 step 2, and name a nested setting with dots, as in model.num_layers", p.place)
		return nil
	case item.Kind != yaml.ScalarNode:
		r.fail(item, "%s has %s where it needs a value; write one value, or a list like [2, 6]%s",
			p.place, kindOf(item), p.explainParts())
		return nil
	}
	if selected, isCondition := r.selectParams(p, item); isCondition {
		return selected
	}
	values := []*yaml.Node{item}
	if texts := p.split(item); texts != nil {
		if r.isNew && p.isListed && isQuoted(item) {
			r.refuseQuotedSeveral(p, item)
			return nil
		}
		r.noticeSplit(p, item, len(texts))
		values = lists.Map(texts, func(text string) *yaml.Node { return r.like(item, text) })
	}
	for _, value := range values {
		if text, ok := r.paramValue(p, value); ok {
			choices = append(choices, choice{value: value, text: text})
		}
	}
	return choices
}

// countCombinations returns how many combinations the values make, or most+1 if there are more.
func countCombinations(pairs []pair, most int) int {
	count := 1
	for _, p := range pairs {
		count = min(count*len(p.choices), most+1)
	}
	return count
}

// combineParams returns each combination of an item's values.
func combineParams(item *yaml.Node, pairs []pair) []paramSet {
	sets := []paramSet{{at: item, choices: map[string]choice{}}}
	for _, p := range pairs {
		sets = slices.Concat(lists.Map(sets, func(set paramSet) []paramSet {
			return lists.Map(p.choices, func(c choice) paramSet {
				extended := paramSet{at: item, choices: maps.Clone(set.choices)}
				extended.choices[p.name] = c
				return extended
			})
		})...)
	}
	return sets
}
