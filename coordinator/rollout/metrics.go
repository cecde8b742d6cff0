package rollout

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/internal/status/metric"
	"github.com/oomfleet/oomfleet/proto"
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
	verdicts            prometheus.Collector
}

func newMetrics(reg Registry) *metrics {
	return &metrics{
		sweeps: metric.Counters("rollouts_total", "New driver or torch versions that a rollout policy found, by what happened to their sweep.", "result",
			sweepQueued, sweepHeld, sweepRefused),
		comparisons: metric.Counters("comparisons_total", "Automatic comparisons of a sweep with the previous driver's, by verdict.", "verdict",
			verdictLabels()...),
		verdicts: countVerdicts(reg),
	}
}

// countVerdicts reads a gauge off the node's replica when it is collected, so that it is true on every node and after
// every restart. It gives every verdict of an origin that has sweeps, so that an alert sees a zero and not a gap.
func countVerdicts(reg Registry) prometheus.Collector {
	compared := metric.Desc("sweeps_compared", "Stored comparisons of a sweep with the previous driver's, by origin and verdict.", "origin", "verdict")
	return metric.Gauges(func(set metric.Setter) {
		counts := map[proto.Origin]map[string]int{}
		for _, s := range reg.View().Sweeps {
			if counts[s.Origin] == nil {
				counts[s.Origin] = map[string]int{}
			}
			if t := Trigger(s); s.Rollout != nil && s.Rollout.Verdict != nil && (t == nil || t.Kind != proto.TriggerRepeat) {
				counts[s.Origin][verdictLabel(s.Rollout.Verdict.Verdict)]++
			}
		}
		for origin, count := range counts {
			for _, label := range verdictLabels() {
				set(compared, float64(count[label]), string(origin), label)
			}
		}
	}, compared)
}

func verdictLabels() []string {
	return []string{verdictLabel(proto.VerdictSame), verdictLabel(proto.VerdictChanged), verdictLabel(proto.VerdictNeedMore)}
}

// verdictLabel is a verdict as a label's value.
func verdictLabel(w proto.VerdictWord) string { return strings.ReplaceAll(string(w), " ", "_") }
