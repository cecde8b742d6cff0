package matrix

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// maxListed is how many environments the lists of values in one file may make.
const maxListed = 1000

// listValue reads the values that a variable is to be tried with. It returns nil after a problem.
func (r *reader) listValue(n *yaml.Node, path, name string) []choice {
	place := path + "." + name
	if len(n.Content) == 0 {
		r.fail(n, "%s is an empty list, so there would be no cell; remove the variable to leave it unset", place)
		return nil
	}
	var choices []choice
	for _, item := range n.Content {
		item = follow(item)
		if isNull(item) {
			choices = append(choices, choice{value: item, unset: true})
			continue
		}
		if item.Kind != yaml.ScalarNode {
			r.fail(item, "%s has %s among its values; put each value in quotes, without a space after a colon",
				place, kindOf(item))
			return nil
		}
		text, ok := r.text(item, place)
		if !ok {
			return nil
		}
		choices = append(choices, choice{value: item, text: text})
	}
	if isAllocatorVariable(name) && n.Style&yaml.FlowStyle != 0 {
		joined := joinOptions(choices)
		if len(joined) < len(choices) {
			r.fail(n, "%s: the commas can be read in two ways, so add quotes. For options that apply together, "+
				"write %s: %s. For a cell with each, write %s: %s",
				place, name, quoteChoices(joined), name, quoteChoices(choices))
			return nil
		}
	}
	return choices
}

// joinOptions joins each unquoted allocator option to the unquoted value before it, unless that has the option already.
func joinOptions(choices []choice) []choice {
	var joined []choice
	for _, c := range choices {
		last := len(joined) - 1
		if last >= 0 && mayContinue(joined[last], c) {
			joined[last].text += "," + c.text
			continue
		}
		joined = append(joined, c)
	}
	return joined
}

func mayContinue(before, next choice) bool {
	if !isUnquoted(before) || !isUnquoted(next) || !isTail(next.text) {
		return false
	}
	options := lists.Map(strings.Split(before.text, ","), optionName)
	return !slices.Contains(options, optionName(next.text))
}

func isUnquoted(c choice) bool {
	return !c.unset && c.value.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) == 0
}

func optionName(option string) string {
	name, _, _ := strings.Cut(option, ":")
	return strings.TrimSpace(name)
}

// quoteChoices writes values as YAML that has only one reading.
func quoteChoices(choices []choice) string {
	texts := lists.Map(choices, func(c choice) string {
		if c.unset {
			return "null"
		}
		return fmt.Sprintf("%q", c.text)
	})
	if len(texts) == 1 {
		return texts[0]
	}
	return "[" + strings.Join(texts, ", ") + "]"
}

// failCutValue reports a value in a mapping that YAML has cut at its commas.
func (r *reader) failCutValue(p pair, path string) {
	last := p.choices[len(p.choices)-1]
	each := []choice{last}
	for _, piece := range p.rest {
		each = append(each, choice{text: piece})
	}
	r.fail(last.value, `%s: %s looks like the rest of %s, cut off at the comma. For one value, write %s: "%s". `+
		"For a cell with each, write %s: %s",
		path, strings.Join(p.rest, ","), p.name, p.name, whole(last.text, p.rest), p.name, quoteChoices(each))
}

// failCutItem reports an item KEY=VALUE that YAML has cut into pieces at its commas.
func (r *reader) failCutItem(at *yaml.Node, path string, pieces []string) {
	message := fmt.Sprintf(`%s: %s looks like the rest of the item before, cut off at the comma. `+
		`For one value, write "%s"`, path, at.Value, strings.Join(pieces, ","))
	name, first, _ := strings.Cut(pieces[0], "=")
	if isAllocatorVariable(name) {
		values := append([]string{first}, pieces[1:]...)
		each := lists.Map(values, func(text string) choice { return choice{text: text} })
		message += fmt.Sprintf(". For a cell with each, write {%s: %s}", name, quoteChoices(each))
	}
	r.fail(at, "%s", message)
}

// multiply returns an environment for each combination of the variables' values. It checks their number first.
func (r *reader) multiply(n *yaml.Node, pairs []pair, path string) []entry {
	if !r.allowCombinations(n, pairs, path) {
		return nil
	}
	environments := []map[string]string{{}}
	for _, p := range pairs {
		var extended []map[string]string
		for _, vars := range environments {
			for _, c := range p.choices {
				extended = append(extended, withChoice(vars, p.name, c))
			}
		}
		environments = extended
	}
	return lists.Map(environments, func(vars map[string]string) entry {
		return entry{at: n, text: environmentText(vars), vars: vars}
	})
}

func withChoice(vars map[string]string, name string, c choice) map[string]string {
	vars = maps.Clone(vars)
	if !c.unset {
		vars[name] = c.text
	}
	return vars
}

// allowCombinations counts the environments of an item against the limits of a file, and reports the step over one.
func (r *reader) allowCombinations(n *yaml.Node, pairs []pair, path string) bool {
	count := countCombinations(pairs, maxListed)
	bytes := 0
	for _, p := range pairs {
		bytes += len(p.name) + slices.Max(lists.Map(p.choices, func(c choice) int { return len(c.text) }))
	}
	if count == 1 {
		return true
	}
	r.listed += count
	r.listedBytes += count * bytes
	switch {
	case r.listed > maxListed:
		r.fail(n, "%s: the lists of values come to more than %d environments, which is the limit for a file; "+
			"list fewer values, or split the matrix", path, maxListed)
	case r.listedBytes > maxText:
		r.fail(n, "%s: the lists of values come to more than %d MiB of text, which is the limit; "+
			"put long values into a file on the agents", path, maxText>>20)
	default:
		return true
	}
	return false
}
