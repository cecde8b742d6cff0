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

// Desc describes a gauge for Gauges.
func Desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(Namespace+"_"+name, help, labels, nil)
}

// Setter gives one series of a gauge its value.
type Setter func(gauge *prometheus.Desc, value float64, labels ...string)

// Gauges returns a collector that calls read at each scrape. A series that read does not set is absent.
func Gauges(read func(Setter), descs ...*prometheus.Desc) prometheus.Collector {
	return &gauges{read, descs}
}

type gauges struct {
	read  func(Setter)
	descs []*prometheus.Desc
}

// Describe implements prometheus.Collector.
func (g *gauges) Describe(to chan<- *prometheus.Desc) {
	for _, desc := range g.descs {
		to <- desc
	}
}

// Collect implements prometheus.Collector.
func (g *gauges) Collect(to chan<- prometheus.Metric) {
	g.read(func(desc *prometheus.Desc, value float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, labels...)
	})
}

// Flag is 1 for true and 0 for false.
func Flag(on bool) float64 {
	if on {
		return 1
	}
	return 0
}
