package suspicion

import (
	"maps"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Held keeps suspicions of several processes in memory, for the time in which a coordinator is too old for them.
// It has at most one for each workload and origin. The zero value is ready, and safe for concurrent use.
type Held struct {
	mu  sync.Mutex // guards all
	all Unsaved
}

// Add takes the report of a process that was not alone, which was sent with the token of this name.
func (h *Held) Add(report jobreport.Report, token string, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.all == nil {
		h.all = Unsaved{}
	}
	h.all.Add(newReports(report, token, now).suspectSeveralProcesses())
}

// List returns those that have not ended, and forgets the others.
func (h *Held) List(now time.Time) (open []*registry.Suspicion) {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.all, func(_ registry.SuspicionID, s registry.Suspicion) bool {
		return now.Sub(s.Last) >= QuietTime
	})
	for _, s := range h.all {
		open = append(open, &s)
	}
	return open
}
