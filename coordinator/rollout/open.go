package rollout

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/status/metric"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// CountOpen counts the open rollouts of a view by action. complete is false if a conclusion could not be made.
// The API supplies it, because an action rests on the caps and reserves that the API hands out.
type CountOpen func(ctx context.Context, v registry.View) (open map[string]int, complete bool)

const (
	// scrapeWithin is how long a scrape waits for new counts before it takes the last ones.
	scrapeWithin = time.Second
	// firstScrapeWithin is the same while there are no counts. Prometheus gives a scrape ten seconds.
	firstScrapeWithin = 5 * time.Second
	// countWithin bounds a count, which goes on after the scrape that began it.
	countWithin = 5 * time.Minute
	// recountAfter is the age at which counts are made again even if the registry has not changed.
	recountAfter = time.Minute
)

// openCounts are the last counts of open rollouts.
type openCounts struct {
	mu     sync.Mutex // guards the rest
	count  CountOpen
	counts map[string]int
	// The counts hold for the view of this index, until this time.
	index uint64
	until time.Time
	// counting is closed when the count that is under way ends. It is nil while there is none.
	counting chan struct{}
}

// CountOpenWith gives the metric of open rollouts its source. Without one, the metric is absent.
func (r *Rollouts) CountOpenWith(count CountOpen) {
	r.open.mu.Lock()
	defer r.open.mu.Unlock()
	r.open.count = count
}

func (r *Rollouts) openGauge() prometheus.Collector {
	open := metric.Desc("rollouts_open", "Rollouts that need a change or have no sure conclusion, until they are acknowledged.", "action")
	return metric.Gauges(func(set metric.Setter) {
		if counts := r.openCounts(); counts != nil {
			set(open, float64(counts[diff.ActionChange]), diff.ActionChange)
			set(open, float64(counts[diff.ActionUnknown]), diff.ActionUnknown)
		}
	}, open)
}

// openCounts returns the counts for a scrape. Conclusions can take seconds after a restart, so it
// returns the last counts if new ones take long, and nil before the first.
func (r *Rollouts) openCounts() map[string]int {
	o, view := &r.open, r.Registry.View()
	o.mu.Lock()
	if o.count != nil && o.counting == nil && (o.index != view.AppliedIndex || !r.Now().Before(o.until)) {
		o.counting = make(chan struct{})
		go r.recount(o.count, view)
	}
	counting, wait := o.counting, scrapeWithin
	if o.counts == nil {
		wait = firstScrapeWithin
	}
	o.mu.Unlock()
	if counting != nil {
		select {
		case <-counting:
		case <-time.After(wait):
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.counts
}

func (r *Rollouts) recount(count CountOpen, view registry.View) {
	ctx, cancel := context.WithTimeout(context.Background(), countWithin) //nolint:forbidigo // Prometheus passes no context, and the count outlasts the scrape.
	defer cancel()
	var counts map[string]int
	var complete bool
	// After a panic, which the catcher logs, the metric is absent.
	_ = r.Panics.Do(recovery.Compare, "matrix list --json", func() error {
		counts, complete = count(ctx, view)
		return nil
	})
	o := &r.open
	o.mu.Lock()
	defer o.mu.Unlock()
	close(o.counting)
	o.counts, o.index, o.until, o.counting = counts, view.AppliedIndex, time.Time{}, nil
	if complete {
		o.until = r.Now().Add(recountAfter)
	}
}
