package snapshot

import "github.com/oomfleet/oomfleet/internal/memory/allocator"

// restoreSkippedFrees completes a history that was recorded with one of the two events
// of a free in skip_actions.
func (d *Device) restoreSkippedFrees() {
	var requested, completed, pending int
	for i := range d.Events {
		switch d.Events[i].Action {
		case allocator.FreeRequested:
			requested++
		case allocator.FreeCompleted:
			completed++
		}
	}
	if requested > 0 && completed > 0 {
		return
	}
	for _, s := range d.Segments {
		for _, b := range s.Blocks {
			if b.State == Pending {
				pending++
			}
		}
	}
	if completed == 0 && requested <= pending {
		return
	}
	events := make([]allocator.Event, 0, len(d.Events)+requested+completed)
	var sites []*Site
	for i, e := range d.Events {
		if e.Action == allocator.FreeRequested || e.Action == allocator.FreeCompleted {
			e.Action = allocator.FreeRequested
			events = append(events, e)
			e.Action = allocator.FreeCompleted
		}
		events = append(events, e)
		for i < len(d.Sites) && len(sites) < len(events) {
			sites = append(sites, d.Sites[i])
		}
	}
	d.Events, d.Sites = events, sites
}
