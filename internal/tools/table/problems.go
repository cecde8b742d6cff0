package table

import (
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/base/prose"
)

// Problems are sentences about wrong lines.
type Problems struct {
	lines []problem
	more  int
}

type problem struct {
	line int
	text string
}

// maxTold is how many wrong lines are told at once, maxProblem how much of one,
// which may be of any length.
const maxTold, maxProblem = 100, 1000

// Any reports whether a problem was added.
func (p *Problems) Any() bool { return len(p.lines) > 0 }

// Add records a problem with a line.
func (p *Problems) Add(line int, format string, args ...any) {
	if len(p.lines) >= maxTold {
		p.more++
		return
	}
	text := prose.Cut(fmt.Sprintf(format, args...), maxProblem)
	p.lines = append(p.lines, problem{line, text})
}

// Error lists the lines, each on one of its own.
func (p *Problems) Error() string {
	lines := slices.Clone(p.lines)
	slices.SortStableFunc(lines, func(a, b problem) int { return a.line - b.line })
	texts := lists.Map(lines, func(one problem) string { return fmt.Sprintf("line %d: %s", one.line, one.text) })
	if p.more > 0 {
		texts = append(texts, fmt.Sprintf("and %d more lines", p.more))
	}
	return strings.Join(texts, "\n")
}
