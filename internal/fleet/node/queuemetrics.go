package node

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/queue/natsq"
)

// scrapeLimit bounds what a scrape waits for the queue's server.
const scrapeLimit = 2 * time.Second

// fullness are gauges of how full the queue is, which are asked for when they are
// read. Without an answer they are absent, and never 0, but for the one that says
// whether there was an answer.
type fullness struct {
	stats   func() (natsq.Stats, error)
	answers *prometheus.Desc
	gauges  []queueGauge
}

type queueGauge struct {
	desc  *prometheus.Desc
	value func(natsq.Stats) int64
}

// newFullness returns the gauges of a queue; they are absent once ctx has ended.
func newFullness(ctx context.Context, stats func(context.Context) (natsq.Stats, error)) fullness {
	desc := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc("oomfleet_queue_"+name, help, nil, nil)
	}
	ask := func() (natsq.Stats, error) {
		ctx, cancel := context.WithTimeout(ctx, scrapeLimit)
		defer cancel()
		return stats(ctx)
	}
	return fullness{ask, desc("answers", "1 if this coordinator can reach NATS, otherwise 0."), []queueGauge{
		{desc("tasks", "Tasks in the queue, delivered or not."), func(s natsq.Stats) int64 { return s.Tasks }},
		{desc("tasks_max", "Maximum number of tasks in the queue; further ones wait on the coordinators."), func(s natsq.Stats) int64 { return s.MaxTasks }},
		{desc("tasks_unacked", "Tasks in the queue that an agent has, or that wait for a retry."), func(s natsq.Stats) int64 { return s.AckPending }},
		{desc("pool_unacked_max", "Limit on unacknowledged tasks for one GPU model and driver, at which its agents get no more. The lowest such limit, or 0."),
			func(s natsq.Stats) int64 { return s.MaxAckPending }},
		{desc("reports", "Results in the queue that are not yet committed."), func(s natsq.Stats) int64 { return s.Reports }},
		{desc("reports_unacked", "Results that the leader has received but not yet acknowledged."), func(s natsq.Stats) int64 { return s.ReportsPending }},
	}}
}

// Describe implements prometheus.Collector.
func (f fullness) Describe(to chan<- *prometheus.Desc) {
	to <- f.answers
	for _, g := range f.gauges {
		to <- g.desc
	}
}

// Collect implements prometheus.Collector.
func (f fullness) Collect(to chan<- prometheus.Metric) {
	stats, err := f.stats()
	if err != nil {
		to <- prometheus.MustNewConstMetric(f.answers, prometheus.GaugeValue, 0)
		return
	}
	to <- prometheus.MustNewConstMetric(f.answers, prometheus.GaugeValue, 1)
	for _, g := range f.gauges {
		to <- prometheus.MustNewConstMetric(g.desc, prometheus.GaugeValue, float64(g.value(stats)))
	}
}
