package web

import (
	"fmt"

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

// largestSites are the lines that hold most, and the sum of the others.
func largestSites(all []trace.SiteUse) (largest []trace.SiteUse, others trace.SiteUse) {
	largest = all[:min(len(all), shownHolders)]
	for _, use := range all[len(largest):] {
		others.Blocks, others.Bytes = others.Blocks+use.Blocks, others.Bytes+use.Bytes
	}
	return largest, others
}

// sizeText is the size of a block, which may be small.
func sizeText(size int64) string {
	if size >= 1<<10 && size < 1<<20 {
		return fmt.Sprintf("%.4g KiB", float64(size)/(1<<10))
	}
	return proto.Bytes(size).String()
}
