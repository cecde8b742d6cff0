package recording

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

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
