package quotaflags

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/tools/lengthfile"
)

// mostNamed is how many inputs a message names.
const mostNamed = 5

// Content is what a question needs to know of a file of inputs.
type Content struct {
	Total  int
	Counts map[int]int // by length
	// longest are the longest few, longest first, without their sequences.
	longest []lengthfile.Record
}

// scan reads a file, and says on notes how it was understood.
func (c *Content) scan(in io.Reader, notes io.Writer) (answer.Lengths, error) {
	c.Counts = map[int]int{}
	file, err := lengthfile.Each(in, func(r lengthfile.Record) error {
		c.Total++
		c.Counts[r.Length]++
		r.Sequence = ""
		c.longest = append(c.longest, r)
		slices.SortStableFunc(c.longest, func(a, b lengthfile.Record) int { return b.Length - a.Length })
		c.longest = c.longest[:min(len(c.longest), mostNamed)]
		return nil
	})
	if err != nil {
		return nil, err
	}
	if file.Taken != "" {
		cli.WriteNote(notes, "", "taken: "+file.Taken)
	}
	return answer.LengthsOf(slices.Collect(maps.Keys(c.Counts)))
}

// CountLonger returns how many inputs are longer than a length.
func (c *Content) CountLonger(length int) (n int) {
	for other, count := range c.Counts {
		if other > length {
			n += count
		}
	}
	return n
}

// NameLonger names the longest of those inputs, with their lengths.
func (c *Content) NameLonger(length int) string {
	var names []string
	for _, r := range c.longest {
		if r.Length > length {
			names = append(names, fmt.Sprintf("%.40s (%d)", cmp.Or(cli.OneLine(r.Name), fmt.Sprintf("line %d", r.Line)), r.Length))
		}
	}
	if more := c.CountLonger(length) - len(names); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), more)
	}
	return strings.Join(names, ", ")
}
