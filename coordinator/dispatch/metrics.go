package dispatch

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/internal/fleet/metric"
	"github.com/oomfleet/oomfleet/proto"
)

type metrics struct {
	issued                        *prometheus.CounterVec
	republished, removed, stopped prometheus.Counter
	held                          prometheus.Gauge
	announced                     *announced
}

func newMetrics(agents func() []proto.AgentInfo) *metrics {
	return &metrics{
		issued: metric.Counters("tasks_issued_total", "Tasks issued by this node as the leader, by kind.", "kind",
			string(proto.TaskRecord), string(proto.TaskProbe)),
		republished: metric.Counter("audit_republished_total", "Unfinished tasks that were missing from the queue and were published again."),
		removed:     metric.Counter("audit_removed_total", "Finished or cancelled tasks that were still in the queue and were removed."),
		stopped:     metric.Counter("tasks_stopped_total", "Cancelled tasks that agents were told to stop."),
		held: prometheus.NewGauge(prometheus.GaugeOpts{Namespace: metric.Namespace, Name: "tasks_held",
			Help: "Tasks that the leader holds back until the queue for their GPU and driver has room."}),
		announced: newAnnounced(agents),
	}
}

func (m *metrics) register(to prometheus.Registerer) error {
	return metric.Register(to, m.issued, m.republished, m.removed, m.stopped, m.held, m.announced)
}

// announced shows the agents that the leader's last audit found announced: when
// an announcement ends, so do its series. Followers show none.
type announced struct {
	agents       func() []proto.AgentInfo
	info, states *prometheus.Desc
}

func newAnnounced(agents func() []proto.AgentInfo) *announced {
	return &announced{agents,
		prometheus.NewDesc("oomfleet_agent_info", "1 for each online agent, by GPU, software versions and state; reported by the leader.",
			[]string{"agent", "origin", "gpu", "driver", "state"}, nil),
		prometheus.NewDesc("oomfleet_agents", "Online agents, by origin and state; reported by the leader.", []string{"origin", "state"}, nil)}
}

// Describe implements prometheus.Collector.
func (p *announced) Describe(to chan<- *prometheus.Desc) {
	to <- p.info
	to <- p.states
}

// Collect implements prometheus.Collector.
func (p *announced) Collect(to chan<- prometheus.Metric) {
	type series struct {
		origin proto.Origin
		state  proto.AgentState
	}
	counts := make(map[series]int)
	for _, a := range p.agents() {
		a.State = knownState(a.State)
		counts[series{a.Origin, a.State}]++
		to <- prometheus.MustNewConstMetric(p.info, prometheus.GaugeValue, 1, string(a.ID), string(a.Origin), a.Stack.GPU, a.Stack.Driver, string(a.State))
	}
	for s, n := range counts {
		to <- prometheus.MustNewConstMetric(p.states, prometheus.GaugeValue, float64(n), string(s.origin), string(s.state))
	}
}

// knownState keeps the set of a label's values closed.
func knownState(s proto.AgentState) proto.AgentState {
	switch s {
	case proto.AgentIdle, proto.AgentBusy, proto.AgentQuarantined, proto.AgentDraining:
		return s
	}
	return "other" // of a newer build
}
