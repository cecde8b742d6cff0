package dispatch

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/internal/status/metric"
	"github.com/oomfleet/oomfleet/proto"
)

type metrics struct {
	issued                        *prometheus.CounterVec
	republished, removed, stopped prometheus.Counter
	held                          prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer, agents func() []proto.AgentInfo) (*metrics, error) {
	m := &metrics{
		issued: metric.Counters("tasks_issued_total", "Tasks issued by this node as the leader, by kind.", "kind",
			string(proto.TaskRecord), string(proto.TaskProbe)),
		republished: metric.Counter("audit_republished_total", "Unfinished tasks that were missing from the queue and were published again."),
		removed:     metric.Counter("audit_removed_total", "Finished or cancelled tasks that were still in the queue and were removed."),
		stopped:     metric.Counter("tasks_stopped_total", "Cancelled tasks that agents were told to stop."),
		held: prometheus.NewGauge(prometheus.GaugeOpts{Namespace: metric.Namespace, Name: "tasks_held",
			Help: "Tasks that the leader holds back until the queue for their GPU and driver has room."}),
	}
	return m, metric.Register(reg, m.issued, m.republished, m.removed, m.stopped, m.held, agentGauges(agents))
}

// agentGauges shows the agents that the leader's last audit found announced: when
// an announcement ends, so do its series. Followers show none.
func agentGauges(agents func() []proto.AgentInfo) prometheus.Collector {
	info := metric.Desc("agent_info", "1 for each online agent, by GPU, software versions and state; reported by the leader.", "agent", "origin", "gpu", "driver", "state")
	states := metric.Desc("agents", "Online agents, by origin and state; reported by the leader.", "origin", "state")
	return metric.Gauges(func(set metric.Setter) {
		counts := map[[2]string]int{}
		for _, a := range agents() {
			origin, state := string(a.Origin), string(knownState(a.State))
			counts[[2]string{origin, state}]++
			set(info, 1, string(a.ID), origin, a.Stack.GPU, a.Stack.Driver, state)
		}
		for labels, n := range counts {
			set(states, float64(n), labels[:]...)
		}
	}, info, states)
}

// knownState keeps the set of a label's values closed.
func knownState(s proto.AgentState) proto.AgentState {
	switch s {
	case proto.AgentIdle, proto.AgentBusy, proto.AgentQuarantined, proto.AgentDraining, proto.AgentWaiting:
		return s
	}
	return "other" // of a newer build
}
