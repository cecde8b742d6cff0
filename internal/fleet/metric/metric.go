// Package metric owns how a service makes its metrics: in the fleet's namespace,
// with every series of a closed set there from the start, and registered with
// the registry that it is given. What is counted is each service's own matter.
package metric

import "github.com/prometheus/client_golang/prometheus"

// Namespace begins the name of every metric.
const Namespace = "oomfleet"

// Counter is one series.
func Counter(name, help string) prometheus.Counter {
	return prometheus.NewCounter(prometheus.CounterOpts{Namespace: Namespace, Name: name, Help: help})
}

// Counters has one series for each value of a label; they exist at 0, so that an
// alert sees a zero and not a gap.
func Counters(name, help, label string, values ...string) *prometheus.CounterVec {
	v := prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: Namespace, Name: name, Help: help}, []string{label})
	for _, value := range values {
		v.WithLabelValues(value)
	}
	return v
}

// Register registers all of them; a nil registry takes none. It fails where one
// is registered already.
func Register(to prometheus.Registerer, all ...prometheus.Collector) error {
	if to == nil {
		return nil
	}
	for _, c := range all {
		if err := to.Register(c); err != nil {
			return err
		}
	}
	return nil
}
