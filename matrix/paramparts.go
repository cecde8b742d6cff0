package matrix

import (
	"fmt"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// Some values have several parts, such as the widths of a network's layers. They look like several values, so this file
// keeps either from being taken for the other without a word.

// hydraSweep is one of Hydra's ways to give several values.
var hydraSweep = lazyregexp.New(`^(?:range|choice)\(.*\)$`)

const (
	quotedStyles = yaml.SingleQuotedStyle | yaml.DoubleQuotedStyle
	blockStyles  = yaml.LiteralStyle | yaml.FoldedStyle
)

func isQuoted(n *yaml.Node) bool { return n.Style&quotedStyles != 0 }

// explainParts is a further sentence on how to give one value that has several parts. It is "" for a built-in
// workload, which has no such values.
func (p parameter) explainParts() string {
	switch {
	case p.isBuiltIn():
		return ""
	case p.isOfCommand():
		return ". For one value with several parts, give each part a parameter of its own, and join them in the " +
			"agents' command, as in {low},{high}; or give the value a short name, which your script looks up"
	}
	return `. For one value with several parts, write a text with commas in quotes, as in "96,48", ` +
		"which your function splits"
}

// refuseQuotedSeveral reports a text that its quotes make one value, although the parameter cannot take it as one.
func (r *reader) refuseQuotedSeveral(p parameter, n *yaml.Node) {
	advice := "remove the quotes"
	if p.isFixed {
		advice = "list them under axes.params, without quotes"
	}
	problem := "is one value, since it is in quotes, and so cannot be a range"
	if p.listRange(n.Value) == nil {
		problem = "is one value, since it is in quotes, and this workload takes none with a comma" + p.explainParts()
	}
	r.fail(n, "%s: %.80q %s. If you mean several values, %s", p.place, n.Value, problem, advice)
}

// noticeSplit says that a command's text stands for several values, although it is written like one.
func (r *reader) noticeSplit(p parameter, n *yaml.Node, count int) {
	hasCommas := p.listRange(n.Value) == nil
	looksLikeOne := p.isListed || n.Style&(quotedStyles|blockStyles) != 0
	if looksLikeOne && hasCommas && p.isOfCommand() {
		r.notice(n, "%s: %.80q is split at its commas into %d values, each of which is a job of its own%s",
			p.place, n.Value, count, p.explainParts())
	}
}

// noticeOneText says that a function gets a text as it is, although it looks like several values.
func (r *reader) noticeOneText(p parameter, n *yaml.Node) {
	if isQuoted(n) {
		return
	}
	var list string
	switch values := listSteps(n.Value); {
	case len(values) > 0 && len(values) <= maxProposed:
		list = "the list [" + strings.Join(values, ", ") + "]"
	case looksLikeRange(n.Value), hydraSweep().MatchString(n.Value), strings.Contains(n.Value, ",") && !p.isFixed:
		list = "a list like [2, 6]"
	default:
		return
	}
	r.notice(n, "%s: %.80q is one value, which the function gets as text. For several values, write %s "+
		"under axes.params; if you mean this text, put it in quotes", p.place, n.Value, list)
}

// maxProposed is the length of the longest list that a message writes out.
const maxProposed = 16

// explainCutQuotes says why an override cannot be read if its commas cut a text in quotes, and otherwise returns "".
func explainCutQuotes(path, text string) string {
	for part := range strings.SplitSeq(text, ",") {
		part = strings.TrimSpace(part)
		for _, quote := range []string{`"`, "'"} {
			if strings.HasPrefix(part, quote) && strings.Count(part, quote) == 1 {
				return fmt.Sprintf("%s: every comma ends a value here, also within quotes; "+
					"write a value with commas in the file", path)
			}
		}
	}
	return ""
}
