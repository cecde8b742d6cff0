package trace

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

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
	events := r.Events[:peakEnd(r.Events)]
	live := map[uint64]int{} // the event that allocated each address
	for i, e := range events {
		if e.Action == allocator.Alloc {
			live[e.Addr] = i
		} else if e.Action == allocator.FreeRequested {
			delete(live, e.Addr)
		}
	}
	var out []SiteUse
	rows := map[*snapshot.Site]int{}
	for i, e := range events {
		if at, ok := live[e.Addr]; !ok || at != i {
			continue
		}
		var site *snapshot.Site
		if n := i - r.Missing.Before; n >= 0 && n < len(r.sites) {
			site = r.sites[n]
		}
		if _, ok := rows[site]; !ok {
			rows[site], out = len(out), append(out, SiteUse{Site: site})
		}
		out[rows[site]].Blocks++
		out[rows[site]].Bytes += proto.Bytes(e.Size)
	}
	slices.SortStableFunc(out, func(a, b SiteUse) int { return cmp.Compare(b.Bytes, a.Bytes) })
	return out
}

// peakEnd is the number of events after which tensors hold most.
func peakEnd(events []allocator.Event) (end int) {
	var held, most int64
	for i, e := range events {
		if e.Action == allocator.Alloc {
			held += e.Size
		} else if e.Action == allocator.FreeRequested {
			held -= e.Size
		}
		if held > most {
			most, end = held, i+1
		}
	}
	return end
}
