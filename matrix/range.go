package matrix

import (
	"fmt"
	"math/bits"
	"regexp"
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

// maxSpread bounds the values of all ranges in a file, which its rules could otherwise multiply by a thousand.
const maxSpread = 10 * HardMaxCells

// spread puts numbers in the place of ranges and of lists without brackets, so that
// each is judged as one. What can be one number as well stays, and is refused. It
// returns nil if there are too many.
func (r *reader) spread(n *yaml.Node, limits bounds) *yaml.Node {
	if r.spreadValues > maxSpread { // that has been reported
		return nil
	}
	n = follow(n)
	items := []*yaml.Node{n}
	if n.Kind == yaml.SequenceNode {
		items = n.Content
	}
	var out []*yaml.Node
	changed := false
	for i, item := range items {
		if i > 0 && cutAtThousands(items[i-1], item) {
			r.failCutAtThousands(items[i-1], item)
		}
		texts := numbersIn(follow(item), limits)
		if texts == nil {
			out = append(out, item)
			continue
		}
		r.spreadValues += len(texts)
		if r.spreadValues > maxSpread || len(out)+len(texts) > HardMaxCells {
			r.fail(item, "%s makes too many values, since a matrix has at most %d cells: use a larger step",
				kindOf(follow(item)), HardMaxCells)
			return nil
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

// numbersIn are the numbers that a value stands for, nil where it is a single one.
func numbersIn(n *yaml.Node, limits bounds) []string {
	if n.Kind != yaml.ScalarNode || n.Style&yaml.TaggedStyle != 0 {
		return nil
	}
	text := strings.Join(strings.Fields(n.Value), " ")
	if m := stepped.FindStringSubmatch(text); m != nil {
		from, to, step := small(m[1]), small(m[2]), small(m[3])
		if step == 0 || from > to || to > limits.most {
			return nil
		}
		var out []string
		for v := from; v <= to && len(out) <= HardMaxCells; v += step { // the caller refuses more
			out = append(out, strconv.Itoa(v))
		}
		return out
	}
	if !several.MatchString(text) {
		return nil
	}
	if grouped.MatchString(text) && !strings.Contains(text, ", ") && mayBeOneNumber(text, limits) {
		return nil
	}
	return strings.FieldsFunc(text, func(c rune) bool { return c == ',' || c == ' ' })
}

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
	return strings.ContainsAny(text, "()[]{}:;,|* ") && howToList(text) == ""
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
