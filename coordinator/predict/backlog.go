package predict

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/status/metric"
	"github.com/oomfleet/oomfleet/proto"
)

// backlog is what the leader had to compute at its last plan.
type backlog struct {
	bySweep map[proto.MatrixID]proto.Backlog
	total   proto.Backlog
}

// Backlogs returns what each sweep waits for; nothing outside a Term. The caller must not change the map.
func (pr *Predictor) Backlogs() map[proto.MatrixID]proto.Backlog { return pr.backlog.Load().bySweep }

func (pr *Predictor) backlogGauge() prometheus.Collector {
	help := "Replays, memory models and fits that the leader is computing or has yet to start, by kind."
	jobs := metric.Desc("backlog_jobs", help, "kind")
	return metric.Gauges(func(set metric.Setter) {
		total := pr.backlog.Load().total
		set(jobs, float64(total.Replays), "replay")
		set(jobs, float64(total.MemoryModels), "memory_model")
		set(jobs, float64(total.Fits), "fit")
	}, jobs)
}

// cost is the time that one sweep's jobs of one kind have computed, without the time that they waited.
type cost struct {
	// jobs, total and longest are of those that have finished.
	jobs           int
	total, longest time.Duration
	unfinished     atomic.Int64 // a time.Duration
	// running has the *time.Time at which each turn began that has not ended.
	running sync.Map
}

// secondsFor estimates the time of so many jobs, or returns 0 if none has been timed. A job that has already run for
// longer than that is expected to take as long again.
func (c *cost) secondsFor(jobs, processors int) float64 {
	if c.jobs == 0 || jobs == 0 {
		return 0
	}
	rounds := (jobs + processors - 1) / processors
	seconds := float64(rounds) * c.meanSeconds()
	for began := range c.running.Range {
		seconds = max(seconds, time.Since(*began.(*time.Time)).Seconds())
	}
	return seconds
}

// secondsSoFar returns how long the unfinished jobs have computed, with the turns that have not ended.
func (c *cost) secondsSoFar() float64 {
	spent := time.Duration(c.unfinished.Load())
	for began := range c.running.Range {
		spent += time.Since(*began.(*time.Time))
	}
	return spent.Seconds()
}

func (c *cost) meanSeconds() float64 { return c.total.Seconds() / float64(max(1, c.jobs)) }

type sweepCost struct{ replays, builds, fits cost }

// keepCostsOf keeps the costs of these sweeps, and forgets those of others.
func (t *Term) keepCostsOf(queues []plan.Queue) {
	known := t.costs
	t.costs = make(map[proto.MatrixID]*sweepCost, len(queues))
	for _, q := range queues {
		t.costs[q.Sweep] = known[q.Sweep]
		if known[q.Sweep] == nil {
			t.costs[q.Sweep] = &sweepCost{}
		}
	}
}

func (t *Term) publishBacklog(queues []plan.Queue, total proto.Backlog) {
	computing := map[proto.MatrixID]bool{}
	for _, started := range []map[proto.MatrixID]int{t.replays.started, t.builds.started, t.fits.started} {
		for sweep := range started {
			computing[sweep] = true
		}
	}
	bySweep := map[proto.MatrixID]proto.Backlog{}
	for _, q := range queues {
		if q.Sweep == "" || q.Ahead == (proto.Backlog{}) {
			continue
		}
		b := q.Due
		b.OtherSweeps = len(computing)
		if computing[q.Sweep] {
			b.OtherSweeps--
		}
		processors := max(1, t.workers/(1+b.OtherSweeps))
		b.ReplaySeconds, b.FitSeconds = t.costs[q.Sweep].estimate(q.Ahead, processors)
		bySweep[q.Sweep] = b
	}
	t.backlog.Store(&backlog{bySweep: bySweep, total: total})
}

// replaysPerFit is about how many replays of a cell a fit costs, unless a longer one has been timed. It makes
// many more, but each of them finds only the boundary.
const replaysPerFit = 20

// estimate returns how many seconds the replays and models will take on so many processors, and the fits after them.
// Fits that have outlasted their estimate get none, since nothing is known about the rest.
func (c *sweepCost) estimate(ahead proto.Backlog, processors int) (replays, fits float64) {
	replays = c.replays.secondsFor(ahead.Replays, processors) + c.builds.secondsFor(ahead.MemoryModels, processors)
	if ahead.Fits == 0 {
		return replays, 0
	}
	each := max(c.fits.longest.Seconds(), replaysPerFit*c.replays.meanSeconds())
	left := max(0, float64(ahead.Fits)*each-c.fits.secondsSoFar())
	return replays, left / float64(processors)
}
