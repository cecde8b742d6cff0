package predict

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/internal/status/metric"
)

// What became of a replay, a build and a fit: the values of their labels.
const (
	replayPredicted = "predicted"
	replayRefused   = "refused"
	replayFailed    = "failed"
	buildMade       = "made"
	buildNeedMore   = "need_more"
	buildRefused    = "refused"
	buildFailed     = "failed"
	fitCommitted    = "committed"
	fitRefused      = "refused"
)

type metrics struct {
	replays, builds, fits *prometheus.CounterVec
	replaySeconds         prometheus.Histogram
}

func newMetrics() *metrics {
	return &metrics{
		replays: metric.Counters("replays_total", "Recordings and memory models replayed by this coordinator, by result.", "result",
			replayPredicted, replayRefused, replayFailed),
		replaySeconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: metric.Namespace, Name: "replay_seconds", Help: "Time to read and replay one recording or memory model.",
			Buckets: []float64{0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300}, NativeHistogramBucketFactor: 1.1,
		}),
		builds: metric.Counters("builds_total", "Memory model builds on this coordinator, by result.", "result",
			buildMade, buildNeedMore, buildRefused, buildFailed),
		fits: metric.Counters("fits_total", "Memory formulas that this coordinator fitted to measured peaks, by result.", "result", fitCommitted, fitRefused),
	}
}
