package matrix

import (
	"fmt"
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
	// grouped can be one number with its thousands apart.
	grouped = regexp.MustCompile(`^[1-9][0-9]{0,2}(?:[, ][0-9]{3})+$`)
)

// spread puts numbers in the place of ranges and of lists without brackets, so that
// each is judged as one. What can be one number as well stays, and is refused.
func (r *reader) spread(n *yaml.Node, most int) *yaml.Node {
	n = follow(n)
	items := []*yaml.Node{n}
	if n.Kind == yaml.SequenceNode {
		items = n.Content
	}
	var out []*yaml.Node
	changed := false
	for i, item := range items {
		if i > 0 && cutAtThousands(items[i-1], item) {
			r.fail(items[i-1], "%[1]s,%[2]s is two numbers in a list: write %[1]s%[2]s, or put a space after the comma", items[i-1].Value, item.Value)
		}
		texts := numbersIn(follow(item), most)
		if texts == nil || len(out)+len(texts) > HardMaxCells {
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

// cutAtThousands is whether two items of a list were typed as one number, as in [1,024].
func cutAtThousands(a, b *yaml.Node) bool {
	return a.Line == b.Line && b.Column == a.Column+len(a.Value)+1 && strings.HasPrefix(b.Value, "0") && grouped.MatchString(a.Value+","+b.Value)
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
func numbersIn(n *yaml.Node, most int) []string {
	if n.Kind != yaml.ScalarNode || n.Style&yaml.TaggedStyle != 0 {
		return nil
	}
	text := strings.Join(strings.Fields(n.Value), " ")
	if m := stepped.FindStringSubmatch(text); m != nil {
		from, to, step := small(m[1]), small(m[2]), small(m[3])
		if step == 0 || from > to || to > most {
			return nil
		}
		var out []string
		for v := from; v <= to; v += step {
			out = append(out, strconv.Itoa(v))
		}
		return out
	}
	if !several.MatchString(text) {
		return nil
	}
	if grouped.MatchString(text) && !strings.Contains(text, ", ") {
		whole := strings.NewReplacer(",", "", " ", "").Replace(text)
		if len(whole) < 10 && small(whole) <= most {
			return nil
		}
	}
	return strings.FieldsFunc(text, func(c rune) bool { return c == ',' || c == ' ' })
}

// small is a number of at most nine digits.
func small(digits string) int {
	n, _ := strconv.Atoi(digits)
	return n
}

// howToList says how to write several numbers, where a text looks as if it meant
// them; "" for any other text.
func howToList(text string) string {
	text = strings.Join(strings.Fields(text), " ")
	if m := stepless.FindStringSubmatch(text); m != nil && small(m[1]) < small(m[2]) {
		from, to := small(m[1]), small(m[2])
		step := 1
		for step*2 <= (to-from+2)/3 {
			step *= 2
		}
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
	if stepped.MatchString(text) {
		return "; a range must go up, in steps of 1 or more, and stay within the axis's limit"
	}
	return ""
}
