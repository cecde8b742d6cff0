package joblog

import (
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/agent/outcome"
	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// ranks are the processes of one job that were refused together. A process that is
// refused twice lived through the first refusal; one that is refused after another
// of its job was is mostly carried along.
type ranks struct {
	refused map[int]bool
	said    []outcome.Reading
	last    int // the line of the latest refusal
}

// apart is more lines than the tracebacks of a job's processes take together.
const apart = 2000

// mostSaid is how many refusals of one moment are known again when they are repeated.
const mostSaid = 1024

func (r *ranks) begin(said outcome.Reading, from lineStart) {
	r.said = []outcome.Reading{said}
	r.refused, r.last = map[int]bool{from.by: true}, from.line
}

// over reports whether a line comes after the moment of these refusals.
func (r *ranks) over(from lineStart) bool {
	return from.line-r.last > apart || from.recovered >= r.last
}

// repeats reports whether a refusal is one of these once more, as loggers and
// launchers print it again.
func (r *ranks) repeats(said outcome.Reading, from lineStart) bool {
	return !r.over(from) && (from.by <= 0 || r.refused[from.by]) &&
		slices.ContainsFunc(r.said, func(o outcome.Reading) bool { return sameNumbers(o, said) })
}

// together reports whether a refusal is that of another process of the same moment.
func (r *ranks) together(said outcome.Reading, from lineStart) bool {
	if from.by == 0 || r.refused[0] || r.refused[from.by] || r.over(from) {
		return false
	}
	r.refused[from.by], r.last = true, from.line
	if len(r.said) < mostSaid {
		r.said = append(r.said, said)
	}
	return true
}

var (
	rankName = lazyregexp.New(`^(?:.{0,60}[^a-zA-Z])?[Rr]ank[ =:]?([0-9]{1,5})\b|^([0-9]{1,5}): |\bpid=([0-9]{1,7})[,)]`)
	cardName = lazyregexp.New(`^triedtoallocate[0-9.]+[a-z]+(?:\.|\()gpu([0-9]{1,3})`)
)

// speaker is the process that a line of a refusal names, counted from 1; 0 for none.
func speaker(line string) int {
	if !strings.Contains(line, "ried to allocate") {
		return 0
	}
	m := rankName().FindStringSubmatch(line[:min(len(line), 120)])
	if m == nil {
		return 0
	}
	n, _ := strconv.Atoi(m[1] + m[2] + m[3]) // digits, seven at most
	return n + 1
}

// card is the GPU that a sentence names, counted down from -1; 0 for none.
func card(sentence string) int {
	m := cardName().FindStringSubmatch(sentence[:min(len(sentence), 80)])
	if m == nil {
		return 0
	}
	n, _ := strconv.Atoi(m[1])
	return -n - 1
}
