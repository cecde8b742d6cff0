package matrix

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/oomfleet/oomfleet/internal/base/commandline"
	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// A parameter of a command or a built-in workload takes ranges and commas as the other axes do. That of a function is
// any text.
//
// A text that is a valid value, such as 2..5, never stands for several, since stored matrices must keep their cells.
// If it looks like several, a new matrix must put it in quotes. For the same reason, a new matrix is refused where an
// item of a list is in quotes and a stored one would be split.

// hyphenated is two numbers that may be the ends of a range.
var hyphenated = lazyregexp.New(`^(\d+(?:\.\d+)?) ?(?:-|–|—|to|:) ?(\d+(?:\.\d+)?)$`)

// parameter is one parameter of a workload, at one place in a file.
type parameter struct {
	workload proto.Workload
	name     string
	// place is its name in messages.
	place string
	// isFixed says that it stands in workload.params, which takes one value.
	isFixed bool
	// isListed says that its values stand in a list, be it their own or one of combinations.
	isListed bool
	// scope is nil except in a rule.
	scope *ruleScope
}

func (p parameter) isOfCommand() bool {
	_, isCommand := p.workload.Command()
	return isCommand
}

func (p parameter) isBuiltIn() bool { return builtInParamNames(p.workload.Name) != nil }

func (p parameter) takesRanges() bool {
	return p.isOfCommand() || (p.isBuiltIn() && p.name == "recycles")
}

func (p parameter) isCheckpoint() bool { return p.isBuiltIn() && p.name == "weights" }

// allowsNumber reports whether a whole number from 0 up is a value of a parameter that takes ranges.
func (p parameter) allowsNumber(n int) bool { return p.isOfCommand() || n <= MaxRecycles }

// split returns the values that a text stands for, or nil if it is a single value or an invalid one. It stops at more
// values than a matrix may have.
func (p parameter) split(n *yaml.Node) []string {
	isPlainText := n.Kind == yaml.ScalarNode && n.Style&yaml.TaggedStyle == 0
	isFunction := !p.isOfCommand() && !p.isBuiltIn()
	if !isPlainText || isFunction || len(n.Value) > maxParamText {
		return nil
	}
	if p.isCheckpoint() && strings.HasPrefix(n.Value, "/") {
		return nil // a path may have commas
	}
	if values := p.listRange(n.Value); values != nil {
		return values
	}
	if !strings.Contains(n.Value, ",") || hasThousands(n.Value) {
		return nil
	}
	var values []string
	for part := range strings.SplitSeq(strings.TrimSuffix(n.Value, ","), ",") {
		part = strings.TrimSpace(part)
		inRange := p.listRange(part)
		switch {
		case len(values) > maxVariants:
			return values
		case inRange != nil:
			values = append(values, inRange...)
		case part == "", p.isOfCommand() && commandline.CheckValue(part) != nil:
			return nil
		default:
			values = append(values, part)
		}
	}
	return values
}

// listRange returns the numbers of a range with a step, or nil if the text is none that the parameter can take.
func (p parameter) listRange(text string) []string {
	m := matchStepped(text)
	if m == nil || !p.takesRanges() || !p.allowsNumber(small(m[2])) {
		return nil
	}
	return listSteps(text)
}

func matchStepped(text string) []string {
	return stepped.FindStringSubmatch(strings.Join(strings.Fields(text), " "))
}

// listSteps returns the numbers of a range with a step, or nil for any other text. It stops at more values than a
// matrix may have.
func listSteps(text string) (values []string) {
	m := matchStepped(text)
	if m == nil || small(m[3]) == 0 {
		return nil
	}
	for v := small(m[1]); v <= small(m[2]) && len(values) <= maxVariants; v += small(m[3]) {
		values = append(values, strconv.Itoa(v))
	}
	return values
}

// hasThousands reports whether a text with commas is more likely one number, like 1,024, than a list.
func hasThousands(text string) bool {
	return grouped.MatchString(text) && mayBeOneNumber(text, bounds{MaxSeqLen, usualLength})
}

// explainSeveral says how to write a text that looks like several values and is not read so. It returns "" for any
// other text.
func (p parameter) explainSeveral(text string) string {
	var advice string
	switch {
	case len(text) > maxParamText:
		return ""
	case p.isCheckpoint() && (strings.Contains(text, ",/") || strings.Contains(text, ", /")):
		advice = "looks like several checkpoints: list them in brackets"
	case p.isCheckpoint() && strings.HasSuffix(strings.ReplaceAll(text, " ", ""), ",random"):
		advice = "looks like several checkpoints: list them in brackets"
	case !p.takesRanges():
		return ""
	case hasThousands(text) && strings.Contains(text, ","):
		return "may be one number or several: leave out the commas, or put a space after each"
	case looksLikeRange(text):
		advice = p.explainRange(strings.Join(strings.Fields(text), " "))
	default:
		return ""
	}
	if p.isFixed {
		return advice + ", under axes.params"
	}
	return advice
}

func looksLikeRange(text string) bool {
	if m := hyphenated().FindStringSubmatch(text); m != nil {
		from, _ := strconv.ParseFloat(m[1], 64) // too many digits give infinity
		to, _ := strconv.ParseFloat(m[2], 64)
		return from < to
	}
	hasDots := strings.Contains(text, "..") && !strings.Contains(text, "/") && !strings.HasPrefix(text, ".")
	return hasDots || stepped.MatchString(text)
}

// explainRange says what a range lacks. One that it proposes is valid for the parameter.
func (p parameter) explainRange(text string) string {
	m := stepless.FindStringSubmatch(text)
	if m != nil && small(m[1]) < small(m[2]) && p.allowsNumber(small(m[2])) {
		from := small(m[1])
		to := small(m[2])
		return fmt.Sprintf("is a range without a step: write %d..%d step %d, or list the values",
			from, to, proposeStep(from, to))
	}
	allowed := "whole numbers from 0 up"
	if !p.isOfCommand() {
		allowed = fmt.Sprintf("whole numbers from 0 to %d", MaxRecycles)
	}
	return fmt.Sprintf("looks like a range, but a range goes up through %s, as in 2..8 step 2: "+
		"write it so, or list the values", allowed)
}

// refuseSeveral reports a text that looks like several values and is not read so. It returns false if the text is to
// be read as one value.
func (r *reader) refuseSeveral(p parameter, n *yaml.Node, text string) bool {
	advice := p.explainSeveral(text)
	if advice == "" {
		return false
	}
	isValid := (p.isOfCommand() && commandline.CheckValue(text) == nil) || p.isCheckpoint()
	switch {
	case !isValid:
		r.fail(n, "%s: %.80q %s", p.place, text, advice)
	case isQuoted(n) || !r.isNew:
		r.notice(n, "%s: %.80q is one value, which the job gets as text", p.place, text)
		return false
	default:
		r.fail(n, "%s: %.80q %s. If the job takes this very text, write %s: %q in the file",
			p.place, text, advice, p.name, text)
	}
	return true
}

// refuseThousands reports the numbers of a list that were typed as one, as in [1,024].
func (r *reader) refuseThousands(p parameter, items []*yaml.Node) {
	for i := 1; i < len(items); i++ {
		if r.isNew && p.takesRanges() && cutAtThousands(items[i-1], items[i]) {
			r.failCutAtThousands(items[i-1], items[i])
		}
	}
}

// explainCommandValue ends the sentence about a value that a command cannot be given, with the way to what it means.
func (p parameter) explainCommandValue(text string) string {
	switch {
	case text == "" || strings.HasPrefix(text, "-"):
		option, _, hasValue := strings.Cut(strings.Replace(text, " ", "=", 1), "=")
		return explainOption(option, hasValue)
	case strings.ContainsAny(text, ", "):
		return "For several values, write a list like [tiny, base]" + p.explainParts()
	}
	return "Put the rest into the agents' command, as in /models/{name} or cuda:{index}"
}

// explainOption says how to sweep an option of a command.
func explainOption(option string, hasValue bool) string {
	found := commandline.Find("{" + option + "}")
	if len(found) != 1 || found[0].Switch != option || proto.IsReservedParam(found[0].Name) {
		found = commandline.Find("{--fp16}")
		hasValue = false
	}
	name := found[0].Name
	if hasValue {
		return fmt.Sprintf("Put %s={%s} into the agents' command, and list only the values of %[2]s", option, name)
	}
	return fmt.Sprintf("To sweep a switch, put %s into the agents' command, and write %s: [false, true] "+
		"under axes.params", found[0], name)
}

// explainCommandName ends the sentence about a name that no placeholder can have.
func explainCommandName(name string) string {
	if bare := strings.TrimLeft(name, "-"); commandline.IsName(bare) && !proto.IsReservedParam(bare) {
		const form = "call it %s; the agents' command takes its value as {%[1]s}, or has the switch {--%[1]s}"
		return fmt.Sprintf(form, bare)
	}
	return "use letters, digits, dots, - and _, and begin with a letter"
}

// refuseCutList reports a mapping in braces in which YAML took the commas of {size: tiny,base} for the ends of keys.
func (r *reader) refuseCutList(mapping *yaml.Node, path string) bool {
	if mapping.Style&yaml.FlowStyle == 0 {
		return false
	}
	entries := slices.Collect(slices.Chunk(mapping.Content, 2))
	isBare := func(entry []*yaml.Node) bool { return isNull(entry[1]) && entry[1].Value == "" }
	for i := 1; i < len(entries); i++ {
		head := entries[i-1]
		if !isBare(entries[i]) || head[1].Kind != yaml.ScalarNode || isNull(head[1]) {
			continue
		}
		end := i + 1
		for end < len(entries) && isBare(entries[end]) {
			end++
		}
		rest := lists.Map(entries[i:end], func(entry []*yaml.Node) string { return entry[0].Value })
		r.fail(head[1], "%s.%s: a comma ends a value within braces; for several, write the list [%s, %s]",
			path, head[0].Value, head[1].Value, strings.Join(rest, ", "))
		return true
	}
	return false
}
