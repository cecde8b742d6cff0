package coordinator

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/internal/fleet/metric"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// What became of a look for garbage: the values of a label.
const (
	collectDone    = "done"
	collectDry     = "dry_run"
	collectRefused = "refused"
	collectFailed  = "failed"
)

// metrics are what this node counts itself, its parts' apart; the rest is read off
// its replica whenever it is asked (replica).
type metrics struct {
	results                     *prometheus.CounterVec
	late, unreadable, foreign   prometheus.Counter // results that changed nothing
	collections, removedObjects *prometheus.CounterVec
	removedBytes, examined      prometheus.Counter
	replica                     *replica
	troubles                    *troubles
}

func newMetrics(reg Registry, trouble *troubles) *metrics {
	return &metrics{
		results:        metric.Counters("results_total", "Results accepted by this node as the leader, by outcome.", "outcome", texts(proto.Outcomes())...),
		late:           metric.Counter("results_late_total", "Results that were ignored because their task was already finished, cancelled or reissued."),
		unreadable:     metric.Counter("reports_dropped_total", "Results that were dropped because they could not be decoded or were too large."),
		foreign:        metric.Counter("results_foreign_total", "Results that were rejected because they named another agent, or came from another GPU or driver than the task's."),
		collections:    metric.Counters("collections_total", "Garbage collection runs on the trace store, by result.", "result", collectDone, collectDry, collectRefused, collectFailed),
		removedObjects: metric.Counters("collected_objects_total", "Objects that this node removed from the trace store, by kind.", "kind", texts(trace.ObjectKinds())...),
		removedBytes:   metric.Counter("collected_bytes_total", "Bytes that this node removed from the trace store."),
		examined:       metric.Counter("plan_examined_total", "Cells that this coordinator examined to decide what to run next."),
		replica:        newReplica(reg), troubles: trouble,
	}
}

func texts[T ~string](values []T) (out []string) {
	for _, v := range values {
		out = append(out, string(v))
	}
	return out
}

func (m *metrics) register(to prometheus.Registerer) error {
	return metric.Register(to, m.results, m.late, m.unreadable, m.foreign, m.collections, m.removedObjects, m.removedBytes, m.examined, m.replica, m.troubles)
}

// replica reads gauges off the node's replica when they are collected, so that
// they are true on every node and after every restart.
type replica struct {
	registry                   Registry
	cells, open, index, leader *prometheus.Desc
}

func newReplica(reg Registry) *replica {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("oomfleet_"+name, help, labels, nil)
	}
	return &replica{
		registry: reg,
		cells:    desc("cells", "Cells in the registry, by origin and state.", "origin", "state"),
		open:     desc("tasks_open", "Tasks that were issued and have no result yet, by origin.", "origin"),
		index:    desc("applied_index", "Raft index up to which this node has applied the log."),
		leader:   desc("leader", "1 while this node leads, else 0."),
	}
}

// Describe implements prometheus.Collector.
func (r *replica) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{r.cells, r.open, r.index, r.leader} {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (r *replica) Collect(to chan<- prometheus.Metric) {
	v := r.registry.View()
	type series struct {
		origin proto.Origin
		state  proto.CellState
	}
	cells := make(map[series]int)
	open := make(map[proto.Origin]int)
	for _, rec := range v.Records.All() {
		if !rec.IsCheck() {
			cells[series{rec.Key.Origin, rec.State()}]++
		}
		open[rec.Key.Origin] += len(rec.Open)
	}
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	for s, n := range cells {
		gauge(r.cells, float64(n), string(s.origin), string(s.state))
	}
	for origin, n := range open {
		gauge(r.open, float64(n), string(origin))
	}
	gauge(r.index, float64(v.AppliedIndex))
	leading := 0.0
	if yes, _ := r.registry.Leadership(); yes {
		leading = 1
	}
	gauge(r.leader, leading)
}
