package upkeep

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/metric"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// What became of a look for garbage: the values of a label.
const (
	collectDone    = "done"
	collectDry     = "dry_run"
	collectRefused = "refused"
	collectFailed  = "failed"
)

type metrics struct {
	collections, removedObjects *prometheus.CounterVec
	removedBytes                prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) (*metrics, error) {
	kinds := lists.Map(trace.ObjectKinds(), func(kind trace.ObjectKind) string { return string(kind) })
	m := &metrics{
		collections: metric.Counters("collections_total", "Garbage collection runs on the trace store, by result.",
			"result", collectDone, collectDry, collectRefused, collectFailed),
		removedObjects: metric.Counters("collected_objects_total",
			"Objects that this node removed from the trace store, by kind.", "kind", kinds...),
		removedBytes: metric.Counter("collected_bytes_total", "Bytes that this node removed from the trace store."),
	}
	return m, metric.Register(reg, m.collections, m.removedObjects, m.removedBytes)
}
