package trace

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

// HasStacks reports whether any allocation has a Python stack.
func (r *Recording) HasStacks() bool {
	known := func(s *snapshot.Site) bool { return s != nil }
	return slices.ContainsFunc(r.sites, known) || slices.ContainsFunc(r.earlier, known)
}

// SiteAt returns the Python stack of the allocation or refused request Events[i], or nil.
func (r *Recording) SiteAt(i int) *snapshot.Site {
	sites := r.earlier
	if i >= r.Missing.Before {
		sites, i = r.sites, i-r.Missing.Before
	}
	if i < 0 || i >= len(sites) {
		return nil
	}
	return sites[i]
}

// SetSites replaces the stacks: one for each of Events, nil where there is none.
func (r *Recording) SetSites(sites []*snapshot.Site) {
	before := min(r.Missing.Before, len(sites))
	r.earlier, r.sites = sites[:before], sites[before:]
}

// sitesOfBlocks gives the events that lead to start the stacks of its blocks.
func sitesOfBlocks(way []allocator.Event, start []snapshot.Segment) []*snapshot.Site {
	byAddr := map[uint64]*snapshot.Site{}
	for _, segment := range start {
		for _, b := range segment.Blocks {
			byAddr[b.Addr] = b.Site
		}
	}
	sites := make([]*snapshot.Site, len(way))
	for i, e := range slices.Backward(way) {
		if e.Action == allocator.Alloc {
			sites[i] = byAddr[e.Addr]
			delete(byAddr, e.Addr)
		}
	}
	return sites
}

// SiteUse is what one place of the program holds.
type SiteUse struct {
	// Site is nil for blocks without a line of Python: those of the backward pass,
	// and those from before the recording.
	Site   *snapshot.Site
	Blocks int
	Bytes  proto.Bytes
}

// SitesAtPeak says which lines had allocated what tensors held at their peak,
// largest first. It is empty for a recording without stacks.
func (r *Recording) SitesAtPeak() []SiteUse {
	if len(r.sites) == 0 {
		return nil
	}
	peak, _ := allocator.FindPeak(r.Events, 0)
	var out []SiteUse
	rows := map[[2]snapshot.Frame]int{}
	for _, i := range allocator.FindLive(r.Events[:peak]) {
		var key [2]snapshot.Frame
		site := r.SiteAt(i)
		if site != nil {
			key = [2]snapshot.Frame{site.At, site.From}
		}
		if _, ok := rows[key]; !ok {
			rows[key], out = len(out), append(out, SiteUse{Site: site})
		}
		out[rows[key]].Blocks++
		out[rows[key]].Bytes += proto.Bytes(r.Events[i].Size)
	}
	slices.SortStableFunc(out, func(a, b SiteUse) int { return cmp.Compare(b.Bytes, a.Bytes) })
	return out
}
