package matrix

import (
	"strings"

	"go.yaml.in/yaml/v4"
)

const (
	// maxRangeValues bounds the numbers in all ranges of a file, which its rules could multiply by a thousand.
	maxRangeValues = 10 * HardMaxCells
	// maxNodes bounds the keys and values of a new file with its aliases written out. No file has more without them.
	maxNodes = MaxSource
)

// extent is what a part of a document comes to once its aliases and ranges are written out.
type extent struct{ nodes, rangeValues int }

// extents remembers those of the nodes that have an anchor, so that measuring takes one step for each node as written.
type extents map[*yaml.Node]extent

// measure stops counting just above the limits, since aliases of aliases would overflow any number.
func (known extents) measure(n *yaml.Node) extent {
	n = follow(n)
	if e, isKnown := known[n]; isKnown {
		return e
	}
	e := extent{nodes: 1}
	if n.Anchor != "" {
		known[n] = e // an alias may stand within its own anchor
	}
	if span, isRange := readRange(n, MaxSeqLen); isRange && span.count() <= HardMaxCells {
		e.rangeValues = span.count() // a longer one is refused in its own place
	}
	if text := untaggedText(n); several.MatchString(text) {
		e.nodes = len(strings.FieldsFunc(text, isSeparator))
	}
	for _, child := range n.Content {
		part := known.measure(child)
		e.nodes = min(e.nodes+part.nodes, maxNodes+1)
		e.rangeValues = min(e.rangeValues+part.rangeValues, maxRangeValues+1)
	}
	if n.Anchor != "" {
		known[n] = e
	}
	return e
}

// checkSize reports a document that would take long to read, before any of it is written out.
func (r *reader) checkSize(root *yaml.Node) bool {
	known := extents{}
	var total extent
	for i := 0; root.Kind == yaml.MappingNode && i+1 < len(root.Content); i += 2 {
		key := follow(root.Content[i])
		part := known.measure(root.Content[i+1])
		total.nodes += part.nodes
		total.rangeValues += part.rangeValues
		switch {
		case total.rangeValues > maxRangeValues:
			r.fail(key, "%.80s: the ranges of this file come to more than %d values in all, which is the limit; "+
				"write fewer or narrower ranges, or give them the step of their axis", key.Value, maxRangeValues)
			return false
		case r.isNew && total.nodes > maxNodes:
			r.fail(key, "%.80s: with its aliases and overrides written out, this file has more than %d keys and "+
				"values, which is the limit; split the matrix into several files", key.Value, maxNodes)
			return false
		}
	}
	return true
}
