package raftnode

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/internal/status/metric"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// metrics are the node's numbers. The gauges are read when they are asked for.
type metrics struct {
	registerer prometheus.Registerer // nil for none
	all        []prometheus.Collector
	proposals  *prometheus.HistogramVec
}

func newMetrics(n *Node) (*metrics, error) {
	m, values := &metrics{registerer: n.cfg.Registerer}, map[*prometheus.Desc]func(Stats) float64{}
	gauge := func(name, help string, value func(Stats) float64) { values[metric.Desc("raft_"+name, help)] = value }
	// A count ends in total; the name without it is a gauge that dashboards use.
	counter := func(name, help string, value func(Stats) float64) {
		gauge(name, help+" Use oomfleet_raft_"+name+"_total.", value)
		m.all = append(m.all, prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "oomfleet_raft_" + name + "_total", Help: help},
			func() float64 { return value(Stats{Group: n.group.stats()}) }))
	}
	gauge("leader", "1 while this node leads.", func(s Stats) float64 { return metric.Flag(s.Leading) })
	gauge("term", "Current term.", func(s Stats) float64 { return float64(s.Term) })
	gauge("applied_index", "Last entry applied to the registry.", func(s Stats) float64 { return float64(s.AppliedIndex) })
	gauge("commit_index", "Last entry known to be committed.", func(s Stats) float64 { return float64(s.CommitIndex) })
	gauge("snapshot_index", "Last entry in a snapshot.", func(s Stats) float64 { return float64(s.SnapshotIndex) })
	gauge("log_bytes", "Size of the log on disk.", func(s Stats) float64 { return float64(s.LogBytes) })
	gauge("snapshot_bytes", "Size of the snapshots on disk.", func(s Stats) float64 { return float64(s.SnapshotBytes) })
	gauge("unwritable", "1 while this coordinator cannot write snapshots or other files, usually because the disk is full; cluster status has details.",
		func(s Stats) float64 { return metric.Flag(s.Trouble != "") })
	gauge("members", "Members of the cluster.", func(s Stats) float64 { return float64(len(s.Servers)) })
	gauge("members_silent", "Members that do not answer this leader, or this node where it knows no leader; 0 on followers.", func(s Stats) float64 { return float64(s.Group.Silent) })
	gauge("states_differing", "Members whose database differs from the leader's at the same raft index. Alert above 0.",
		func(s Stats) float64 { return float64(s.Group.Differing) })
	counter("states_compared", "Checks of other members' databases that this node made as the leader.", func(s Stats) float64 { return float64(s.Group.Compared) })
	counter("members_promoted", "Members that this node promoted to voter.", func(s Stats) float64 { return float64(s.Group.Promoted) })
	counter("members_removed", "Dead members that this node has removed.", func(s Stats) float64 { return float64(s.Group.Removed) })
	m.proposals = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "oomfleet_raft_propose_seconds",
		Help:    "Time of a proposal, by result: ok, not_leader, uncertain or error.",
		Buckets: prometheus.ExponentialBuckets(0.0005, 4, 8),
	}, []string{"result"})
	m.all = append(m.all, m.proposals, metric.Gauges(func(set metric.Setter) {
		stats := n.Stats()
		for desc, value := range values {
			set(desc, value(stats))
		}
	}, slices.Collect(maps.Keys(values))...))
	if err := metric.Register(m.registerer, m.all...); err != nil {
		return nil, fmt.Errorf("register metrics of raft: %w", err)
	}
	return m, nil
}

func (m *metrics) unregister() {
	if m != nil && m.registerer != nil {
		for _, c := range m.all {
			m.registerer.Unregister(c)
		}
	}
}

func (m *metrics) observe(took time.Duration, err error) {
	result := "error"
	switch {
	case err == nil:
		result = "ok"
	case errors.Is(err, registry.ErrNotLeader):
		result = "not_leader"
	case errors.Is(err, registry.ErrUncertain):
		result = "uncertain"
	}
	m.proposals.WithLabelValues(result).Observe(took.Seconds())
}
