package web

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/tools/memprofile"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// shownHolders is how many sizes of block, and how many lines, the page names.
const shownHolders = 12

// held is one row of what held the memory at the peak.
type held struct {
	Count                 int
	Size, Together, Since string
}

// holdersOf names the sizes that hold most, and the rest in one row.
func holdersOf(r *run) []held {
	share := func(op int) string { return fmt.Sprintf("%.0f", 100*float64(op)/float64(max(1, r.course.Ops()))) }
	var out []held
	var rest held
	var others proto.Bytes
	for i, h := range r.Peak.Holders {
		if i >= shownHolders {
			rest.Count += h.Count
			others += proto.Bytes(h.Bytes())
			continue
		}
		since := share(h.First)
		if last := share(h.Last); last != since {
			since += " to " + last
		}
		out = append(out, held{h.Count, sizeText(h.Size), sizeText(h.Bytes()), since + " %"})
	}
	if rest.Count > 0 {
		rest.Size, rest.Together = "other sizes", sizeText(int64(others))
		out = append(out, rest)
	}
	return out
}

// runLines is what the view shows of a run's Python stacks.
type runLines struct {
	memprofile.Profile // with the largest lines and calls only
	Others             proto.Bytes
	Curve              runCurve
	requests           memprofile.Requests
}

func newRunLines(rec *trace.Recording, replayed []allocator.Event, ops int) runLines {
	l := runLines{Profile: memprofile.Top(rec), requests: memprofile.NewRequests(rec, replayed)}
	l.Curve, l.Others = newCurve(replayed, ops, l.requests), l.Bytes
	l.Lines = slices.Clone(l.Lines[:min(len(l.Lines), shownHolders)])
	for i, line := range l.Lines {
		l.Lines[i].Calls, l.Others = slices.Clone(line.Calls[:min(len(line.Calls), shownHolders)]), l.Others-line.Bytes
	}
	return l
}

// Size formats an amount as `trace top` does.
func (runLines) Size(b proto.Bytes) string { return memprofile.Size(b) }

// sizeText is the size of a block, which may be small.
func sizeText(size int64) string {
	if size >= 1<<10 && size < 1<<20 {
		return fmt.Sprintf("%.4g KiB", float64(size)/(1<<10))
	}
	return bytesText(proto.Bytes(size))
}
