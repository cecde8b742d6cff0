package recording

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

const firstUpdateWarning = "the recording ends after the optimizer's first step, which created its state. " +
	"Later steps need more memory: record at least two"

// endsAtFirstUpdate reports whether an optimizer created its state after the last backward
// pass, whose allocations have no Python stack.
func (r *Run) endsAtFirstUpdate() bool {
	if r.stacks == nil {
		return false
	}
	seen, created := map[*snapshot.Site]bool{}, false
	for i, e := range slices.Backward(r.stacks.Events) {
		switch site := r.stacks.SiteAt(i); {
		case e.Action != allocator.Alloc || seen[site]:
		case site == nil:
			return created && i >= r.gaps.Before
		default:
			seen[site], created = true, created || slices.ContainsFunc(site.Frames(), createsOptimizerState)
		}
	}
	return false
}

func createsOptimizerState(f snapshot.Frame) bool {
	return f.Function == "_init_group" && strings.Contains(f.Short().File, "torch/optim/")
}

// findKeepingLine returns the line whose blocks pile up most during a loop, or "". A line's
// first such step does not count, because optimizer state is created once.
func (r *Run) findKeepingLine(h *history, l loop) string {
	if r.stacks == nil {
		return ""
	}
	stepOf := map[allocator.Event]int{}
	for step := range l.steps() - 1 {
		for op := l.cuts[step]; op < l.cuts[step+1]; op++ {
			if p := h.ops[op].partner; p == never || p >= l.last() {
				stepOf[h.events[h.ops[op].event]] = step + 1
			}
		}
	}
	var most snapshot.Frame
	first, held := map[snapshot.Frame]int{}, map[snapshot.Frame]int64{}
	for i, e := range r.stacks.Events {
		step, site := stepOf[e], r.stacks.SiteAt(i)
		if step == 0 || site == nil {
			continue
		}
		line := cmp.Or(site.From, site.At)
		if first[line] = cmp.Or(first[line], step); step != first[line] {
			held[line] += e.Size
		}
		if held[line] > held[most] {
			most = line
		}
	}
	if held[most] <= smallRequest { // a list of losses, beside growth of another kind
		return ""
	}
	return fmt.Sprintf("%s:%d", quoteFile(most.File), most.Line)
}

// quoteFile escapes what a terminal would not show of a file's name.
func quoteFile(name string) string { return strings.Trim(strconv.Quote(name), `"`) }
