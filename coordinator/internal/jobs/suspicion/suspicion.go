// Package suspicion turns jobs' reports into the few suspicions that the registry keeps. It compares each report with
// what the fleet itself answers, sums up those that are alike, and bounds how many are kept. It changes no answer and
// starts no run: package jobstatus decides what the fleet does about a suspicion.
//
// Start reading at Inbox, then Judge.
package suspicion

import (
	"cmp"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// QuietTime is how long after its last report a suspicion ends.
	QuietTime = 24 * time.Hour
	// maxPerWorkload and maxHosts bound what is stored. The suspicion with the oldest last report makes room.
	maxPerWorkload = 32
	maxHosts       = 256
	// maxNames is how many hosts and tokens a suspicion names.
	maxNames = 8
)

// Unsaved has the suspicions that the registry does not know of yet, or not with their latest reports.
type Unsaved map[registry.SuspicionID]registry.Suspicion

// Add adds reports.
func (u Unsaved) Add(s registry.Suspicion) {
	if earlier, isKnown := u[s.ID]; isKnown {
		s = merge(earlier, s)
	}
	u[s.ID] = s
}

func merge(earlier, later registry.Suspicion) registry.Suspicion {
	later.Reports += earlier.Reports
	later.First = earlier.First
	later.Hosts = addNames(earlier.Hosts, later.Hosts...)
	later.Tokens = addNames(earlier.Tokens, later.Tokens...)
	return later
}

func addNames(names []string, more ...string) []string {
	names = lists.AddNew(names, more...)
	return names[max(0, len(names)-maxNames):]
}

// HasNews reports whether any is unknown to the registry, or was last stored before a reported size was measured. Its
// finding would otherwise cite a run from before the newest report.
func (u Unsaved) HasNews(v registry.View) bool {
	var lastSweep time.Time
	for _, sweep := range v.ListReportSweeps() {
		lastSweep = sweep.Submitted
	}
	for id := range u {
		if stored := v.Suspicions[id]; stored == nil || !stored.Last.After(lastSweep) {
			return true
		}
	}
	return false
}

// Save returns the update that adds them to those of the registry, and drops what exceeds the bounds.
func (u Unsaved) Save(v registry.View) (update registry.UpdateSuspicions) {
	all := Unsaved{}
	for id, stored := range v.Suspicions {
		all[id] = *stored
	}
	for _, s := range u {
		all.Add(s)
	}
	kept, dropped := all.splitAtBounds()
	for _, s := range kept {
		if _, hasChanged := u[s.ID]; hasChanged {
			update.Put = append(update.Put, s)
		}
	}
	for _, s := range dropped {
		if v.Suspicions[s.ID] != nil {
			update.Forget = append(update.Forget, s.ID)
		}
	}
	return update
}

// Trim drops what exceeds the bounds. It is for the time in which nothing can be saved.
func (u Unsaved) Trim() {
	_, dropped := u.splitAtBounds()
	for _, s := range dropped {
		delete(u, s.ID)
	}
}

func (u Unsaved) splitAtBounds() (kept, dropped []registry.Suspicion) {
	var newestFirst []registry.Suspicion
	for _, s := range u {
		newestFirst = append(newestFirst, s)
	}
	slices.SortFunc(newestFirst, func(a, b registry.Suspicion) int {
		return cmp.Or(b.Last.Compare(a.Last), cmp.Compare(a.ID, b.ID))
	})
	counts := map[string]int{}
	for _, s := range newestFirst {
		group := s.Cell.Workload.Name
		limit := maxPerWorkload
		if s.Kind == registry.SuspectFullCard {
			group = ""
			limit = maxHosts
		}
		counts[group]++
		if counts[group] <= limit {
			kept = append(kept, s)
		} else {
			dropped = append(dropped, s)
		}
	}
	return kept, dropped
}
