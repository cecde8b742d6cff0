package node

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/internal/queue/natsq"
	"github.com/oomfleet/oomfleet/internal/status/metric"
)

// scrapeLimit bounds what a scrape waits for the queue's server.
const scrapeLimit = 2 * time.Second

// newFullness returns gauges of how full the queue is, which are asked for when they are
// read. Without an answer they are absent, and never 0, but for the one that says
// whether there was an answer. There is none once ctx has ended.
func newFullness(ctx context.Context, stats func(context.Context) (natsq.Stats, error)) prometheus.Collector {
	answers := metric.Desc("queue_answers", "1 if this coordinator can reach NATS, otherwise 0.")
	tasks := metric.Desc("queue_tasks", "Tasks in the queue, delivered or not.")
	maxTasks := metric.Desc("queue_tasks_max", "Maximum number of tasks in the queue; further ones wait on the coordinators.")
	unacked := metric.Desc("queue_tasks_unacked", "Tasks in the queue that an agent has, or that wait for a retry.")
	maxUnacked := metric.Desc("queue_pool_unacked_max", "Limit on unacknowledged tasks for one GPU model and driver, at which its agents get no more. The lowest such limit, or 0.")
	reports := metric.Desc("queue_reports", "Results in the queue that are not yet committed.")
	reportsUnacked := metric.Desc("queue_reports_unacked", "Results that the leader has received but not yet acknowledged.")
	return metric.Gauges(func(set metric.Setter) {
		ctx, cancel := context.WithTimeout(ctx, scrapeLimit)
		defer cancel()
		s, err := stats(ctx)
		if set(answers, metric.Flag(err == nil)); err != nil {
			return
		}
		for gauge, n := range map[*prometheus.Desc]int64{tasks: s.Tasks, maxTasks: s.MaxTasks, unacked: s.AckPending, maxUnacked: s.MaxAckPending,
			reports: s.Reports, reportsUnacked: s.ReportsPending} {
			set(gauge, float64(n))
		}
	}, answers, tasks, maxTasks, unacked, maxUnacked, reports, reportsUnacked)
}
