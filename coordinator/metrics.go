package coordinator

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/metric"
	"github.com/oomfleet/oomfleet/proto"
)

// metrics are what this node counts itself, its parts' apart; the rest is read off
// its replica whenever it is asked (replicaGauges).
type metrics struct {
	results                   *prometheus.CounterVec
	late, unreadable, foreign prometheus.Counter // results that changed nothing
	examined                  prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) (*metrics, error) {
	m := &metrics{
		results: metric.Counters("results_total",
			"Results accepted by this node as the leader, by outcome.",
			"outcome", texts(proto.Outcomes())...),
		late: metric.Counter("results_late_total",
			"Results that were ignored because their task was already finished, cancelled or reissued."),
		unreadable: metric.Counter("reports_dropped_total",
			"Results that were dropped because they could not be decoded or were too large."),
		foreign: metric.Counter("results_foreign_total",
			"Results that were rejected because they named another agent, or came from "+
				"another GPU or driver than the task's."),
		examined: metric.Counter("plan_examined_total",
			"Cells that this coordinator examined to decide what to run next."),
	}
	return m, metric.Register(reg, m.results, m.late, m.unreadable, m.foreign, m.examined)
}

func texts[T ~string](values []T) []string {
	return lists.Map(values, func(v T) string { return string(v) })
}

// replicaGauges reads gauges off the node's replica when they are collected, so that
// they are true on every node and after every restart.
func replicaGauges(reg Registry) prometheus.Collector {
	cells := metric.Desc("cells", "Cells in the registry, by origin and state.", "origin", "state")
	open := metric.Desc("tasks_open", "Tasks that were issued and have no result yet, by origin.", "origin")
	index := metric.Desc("applied_index", "Raft index up to which this node has applied the log.")
	leader := metric.Desc("leader", "1 while this node leads, else 0.")
	backup := metric.Desc("last_backup_timestamp_seconds", "When the leader last served a backup, in Unix time; 0 if it never has.")
	return metric.Gauges(func(set metric.Setter) {
		v, byState, byOrigin := reg.View(), map[[2]string]int{}, map[proto.Origin]int{}
		for key, rec := range v.Records.All() {
			if !rec.IsCheck() && !rec.IsKept() {
				byState[[2]string{string(key.Origin), string(rec.State())}]++
			}
			byOrigin[key.Origin] += len(rec.Open)
		}
		for labels, n := range byState {
			set(cells, float64(n), labels[:]...)
		}
		for origin, n := range byOrigin {
			set(open, float64(n), string(origin))
		}
		leading, _ := reg.Leadership()
		set(leader, metric.Flag(leading))
		set(index, float64(v.AppliedIndex))
		set(backup, float64(max(0, v.LastBackup.Unix())))
	}, cells, open, index, leader, backup)
}
