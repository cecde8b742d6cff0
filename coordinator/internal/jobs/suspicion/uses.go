package suspicion

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// LooseQuota is the kind for jobs that had their memory, at a size whose quota a run would lower by a tenth. It is no
// trouble, so it raises no finding and is never stored.
const LooseQuota registry.SuspicionKind = "loose_quota"

// maxUses bounds the sizes that are counted. The least used ones make room.
const maxUses = 1024

// Uses counts the jobs of each size with a LooseQuota. A new leader counts anew, which costs a much used size little.
type Uses map[registry.SuspicionID]registry.Suspicion

// Add adds reports.
func (u Uses) Add(s registry.Suspicion) { Unsaved(u).Add(s) }

// List returns the sizes, the most used first, and among equals the one that jobs have used last.
func (u Uses) List() []registry.Suspicion {
	return slices.SortedFunc(maps.Values(u), func(a, b registry.Suspicion) int {
		return cmp.Or(b.Reports-a.Reports, b.Last.Compare(a.Last), cmp.Compare(a.ID, b.ID))
	})
}

// Trim drops the sizes that no job has used for a day, and those that exceed the bound.
func (u Uses) Trim(now time.Time) {
	maps.DeleteFunc(u, func(_ registry.SuspicionID, s registry.Suspicion) bool { return now.Sub(s.Last) >= QuietTime })
	if len(u) <= maxUses {
		return
	}
	for _, s := range u.List()[maxUses:] {
		delete(u, s.ID)
	}
}
