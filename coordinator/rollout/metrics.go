package rollout

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/internal/fleet/metric"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// What became of a stack that a standing order had not covered: the values of a
// label.
const (
	sweepQueued  = "queued"
	sweepHeld    = "held_back"
	sweepRefused = "refused"
)

type metrics struct {
	sweeps, comparisons *prometheus.CounterVec
	verdicts            *verdicts
}

func newMetrics(reg Registry) *metrics {
	return &metrics{
		sweeps: metric.Counters("rollouts_total", "New driver or torch versions that a rollout policy found, by what happened to their sweep.", "result",
			sweepQueued, sweepHeld, sweepRefused),
		comparisons: metric.Counters("comparisons_total", "Automatic comparisons of a sweep with the previous driver's, by verdict.", "verdict",
			verdictLabels()...),
		verdicts: &verdicts{reg, prometheus.NewDesc("oomfleet_sweeps_compared", "Stored comparisons of a sweep with the previous driver's, by origin and verdict.", []string{"origin", "verdict"}, nil)},
	}
}

func (m *metrics) register(to prometheus.Registerer) error {
	return metric.Register(to, m.sweeps, m.comparisons, m.verdicts)
}

// verdicts reads a gauge off the node's replica when it is collected, so that it
// is true on every node and after every restart.
type verdicts struct {
	registry Registry
	compared *prometheus.Desc
}

// Describe implements prometheus.Collector.
func (c *verdicts) Describe(to chan<- *prometheus.Desc) { to <- c.compared }

// Collect implements prometheus.Collector.
func (c *verdicts) Collect(to chan<- prometheus.Metric) {
	for s, n := range countVerdicts(c.registry.View()) {
		to <- prometheus.MustNewConstMetric(c.compared, prometheus.GaugeValue, float64(n), string(s.origin), s.verdict)
	}
}

// verdictSeries is one series of the gauge of compared sweeps.
type verdictSeries struct {
	origin  proto.Origin
	verdict string
}

// countVerdicts counts the compared sweeps; every verdict of an origin that has
// sweeps is there, so that an alert sees a zero and not a gap.
func countVerdicts(v registry.View) map[verdictSeries]int {
	out := make(map[verdictSeries]int)
	for _, s := range v.Sweeps {
		for _, label := range verdictLabels() {
			out[verdictSeries{s.Origin, label}] += 0
		}
		if t := Trigger(s); s.Rollout != nil && s.Rollout.Verdict != nil && (t == nil || t.Kind != proto.TriggerRepeat) {
			out[verdictSeries{s.Origin, verdictLabel(s.Rollout.Verdict.Verdict)}]++
		}
	}
	return out
}

func verdictLabels() []string {
	return []string{verdictLabel(proto.VerdictSame), verdictLabel(proto.VerdictChanged), verdictLabel(proto.VerdictNeedMore)}
}

// verdictLabel is a verdict as a label's value.
func verdictLabel(w proto.VerdictWord) string { return strings.ReplaceAll(string(w), " ", "_") }
