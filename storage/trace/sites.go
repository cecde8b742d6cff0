package trace

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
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
