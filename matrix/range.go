package matrix

import (
	"fmt"
	"math/bits"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

var (
	// stepped is a range with its step, such as 128..512 step 64.
	stepped = regexp.MustCompile(`^([0-9]{1,9}) ?(?:\.\.|-|–|to) ?([0-9]{1,9}),? (?:step|by) ([0-9]{1,9})$`)
	// stepless is a range that leaves open what lies between its ends.
	stepless = regexp.MustCompile(`^([0-9]{1,9}) ?(?:\.\.\.?|-|–|—|to|:) ?([0-9]{1,9})$`)
	// several are numbers in one text, as in `seq_len: 128, 256`.
	several = regexp.MustCompile(`^[0-9]+(?:(?:, *| +)[0-9]+)+,?$`)
	// abbreviated is a size such as 128k.
	abbreviated = regexp.MustCompile(`^([0-9]{1,9}) ?([kKmM])$`)
	// grouped can be one number with its thousands apart.
	grouped = regexp.MustCompile(`^[1-9][0-9]{0,2}(?:[, ][0-9]{3})+$`)
)

// bounds are the largest value of an axis, and the largest that is usual on it.
type bounds struct{ most, usual int }

// Up to these sizes, a text like 1,024 is more likely one number than two. Beyond them it is a list, like 128,256.
const usualLength, usualBatch = 65_536, 4_096

// boundsOf returns those of an axis of numbers, and the zero value for any other.
func boundsOf(axis int) bounds {
	switch axis {
	case seqLenAxis:
		return bounds{MaxSeqLen, usualLength}
	case batchAxis:
		return bounds{MaxBatch, usualBatch}
	case chunkAxis:
		return bounds{MaxChunkSize, usualLength}
	}
	return bounds{}
}

// numberRange is a range such as 128..512 step 64.
type numberRange struct{ from, to, step int }

func (s numberRange) count() int { return (s.to-s.from)/s.step + 1 }

// readRange returns false for a node that is no range, or one that does not go up or ends above most.
func readRange(n *yaml.Node, most int) (numberRange, bool) {
	m := stepped.FindStringSubmatch(untaggedText(n))
	if m == nil {
		return numberRange{}, false
	}
	s := numberRange{from: small(m[1]), to: small(m[2]), step: small(m[3])}
	return s, s.step > 0 && s.from <= s.to && s.to <= most
}

// untaggedText returns a plain value with single spaces between its words, and "" for any other node.
func untaggedText(n *yaml.Node) string {
	if n.Kind != yaml.ScalarNode || n.Style&yaml.TaggedStyle != 0 {
		return ""
	}
	return strings.Join(strings.Fields(n.Value), " ")
}

// appendRange adds the values of the range at n. Only the first can be out of bounds, so only that is judged.
func (r *reader) appendRange(entries []entry, n *yaml.Node, name string, axis int) []entry {
	s, _ := readRange(n, boundsOf(axis).most)
	if _, ok := r.entry(r.like(n, strconv.Itoa(s.from)), name, axis); !ok {
		s.from += s.step
	}
	entries = slices.Grow(entries, s.count())
	for v := s.from; v <= s.to; v += s.step {
		entries = append(entries, entry{at: n, text: strconv.Itoa(v), number: v})
	}
	return entries
}

// spread puts numbers in the place of lists without brackets, so that each is judged as one. What can be one number
// as well stays, and is refused. It returns nil if they are too many, with those of the ranges.
func (r *reader) spread(n *yaml.Node, limits bounds) *yaml.Node {
	n = follow(n)
	items := []*yaml.Node{n}
	if n.Kind == yaml.SequenceNode {
		items = n.Content
	}
	var out []*yaml.Node
	changed := false
	count := 0
	for i, item := range items {
		if i > 0 && cutAtThousands(items[i-1], item) {
			r.failCutAtThousands(items[i-1], item)
		}
		texts := numbersIn(follow(item), limits)
		s, isRange := readRange(follow(item), limits.most)
		if isRange {
			count += s.count()
		} else {
			count += max(len(texts), 1)
		}
		if count > HardMaxCells && (isRange || texts != nil) {
			r.fail(item, "%s makes too many values, since a matrix has at most %d cells: use a larger step",
				kindOf(follow(item)), HardMaxCells)
			return nil
		}
		if texts == nil {
			out = append(out, item)
			continue
		}
		changed = true
		for _, text := range texts {
			out = append(out, r.like(follow(item), text))
		}
	}
	if !changed {
		return n
	}
	list := r.like(n, "")
	list.Kind, list.Tag, list.Content = yaml.SequenceNode, "", out
	return list
}

// cutAtThousands is whether two items of a list were typed as one number, as in [1,024] or [262,144].
func cutAtThousands(a, b *yaml.Node) bool {
	isOverride := a.Line == 0
	isAdjacent := isOverride || (a.Line == b.Line && b.Column == a.Column+len(a.Value)+1)
	if !isAdjacent || !grouped.MatchString(a.Value+","+b.Value) {
		return false
	}
	whole := small(a.Value + b.Value)
	return strings.HasPrefix(b.Value, "0") || (whole > usualLength && bits.OnesCount(uint(whole)) == 1)
}

func (r *reader) failCutAtThousands(a, b *yaml.Node) {
	r.fail(a, "%[1]s,%[2]s is two numbers in a list: write %[1]s%[2]s, or put a space after the comma",
		a.Value, b.Value)
}

// like is a plain value in the place of another.
func (r *reader) like(n *yaml.Node, text string) *yaml.Node {
	made := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text, Line: n.Line, Column: n.Column}
	if set, ok := r.origin[n]; ok {
		r.origin[made] = set
	}
	return made
}

// numbersIn are the numbers of a list without brackets, and nil for any other value.
func numbersIn(n *yaml.Node, limits bounds) []string {
	text := untaggedText(n)
	if !several.MatchString(text) {
		return nil
	}
	if grouped.MatchString(text) && !strings.Contains(text, ", ") && mayBeOneNumber(text, limits) {
		return nil
	}
	return strings.FieldsFunc(text, isSeparator)
}

func isSeparator(c rune) bool { return c == ',' || c == ' ' }

// mayBeOneNumber reports whether digits in groups of three are a usual size, a power of two such as 262,144, or have
// a group that begins with 0.
func mayBeOneNumber(text string, limits bounds) bool {
	text = strings.ReplaceAll(text, " ", ",")
	whole, err := strconv.Atoi(strings.ReplaceAll(text, ",", ""))
	isPowerOfTwo := bits.OnesCount(uint(whole)) == 1 && whole <= limits.most
	isLikely := err == nil && (whole <= limits.usual || isPowerOfTwo)
	return isLikely || strings.Contains(text, ",0")
}

func isDigits(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }

// small is a number of at most nine digits.
func small(digits string) int {
	n, _ := strconv.Atoi(digits)
	return n
}

// proposeStep returns a power of two that divides a range into a few values.
func proposeStep(from, to int) int {
	step := 1
	for step*2 <= (to-from+2)/3 {
		step *= 2
	}
	return step
}

// hasUnknownNotation reports whether a text may give several numbers as another tool does, such as range(1,9,2) or
// 1:9:2, and howToList has no advice for it.
func hasUnknownNotation(text string) bool {
	return strings.ContainsAny(text, "()[]{}:;,|* <>≤≥") && howToList(text) == ""
}

// howToList says how to write several numbers, where a text looks as if it meant
// them; "" for any other text.
func howToList(text string) string {
	text = strings.Join(strings.Fields(text), " ")
	if m := stepless.FindStringSubmatch(text); m != nil && small(m[1]) < small(m[2]) {
		from, to := small(m[1]), small(m[2])
		step := proposeStep(from, to)
		var list []string
		for v := from; v <= to; v += step {
			list = append(list, strconv.Itoa(v))
		}
		return fmt.Sprintf("; a range needs its step: write %d..%d step %d, or the list [%s]", from, to, step, strings.Join(list, ", "))
	}
	if grouped.MatchString(text) {
		whole := strings.NewReplacer(",", "", " ", "").Replace(text)
		return fmt.Sprintf("; write %s for one number, or the list [%s]", whole, strings.Join(strings.FieldsFunc(text, func(c rune) bool { return c == ',' || c == ' ' }), ", "))
	}
	if m := stepped.FindStringSubmatch(text); m != nil {
		const rule = "; a range must go up, in steps of 1 or more, and stay within the axis's limit"
		if small(m[1]) <= small(m[2]) && small(m[3]) > 0 {
			return rule + "; " + largerUnitHint
		}
		return rule
	}
	if m := abbreviated.FindStringSubmatch(text); m != nil {
		factor := 1 << 10
		if strings.EqualFold(m[2], "M") {
			factor = 1 << 20
		}
		return fmt.Sprintf("; write it out, as in %d", small(m[1])*factor)
	}
	return ""
}
