package apiserver

import (
	"maps"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/internal/status/metric"
)

// reportMetrics counts the reports that this coordinator took while it led. Each workload that the fleet knows has its
// series from the start, so that a first failure shows as an increase.
type reportMetrics struct {
	server  *server
	reports *prometheus.CounterVec
	ratios  *prometheus.HistogramVec
	savings *savings
	// unanswered counts the questions that this coordinator was asked, whether or not it leads.
	unanswered *prometheus.CounterVec

	mu       sync.Mutex // guards labelled
	labelled map[string]bool
}

func newReportMetrics(s *server) *reportMetrics {
	reports := prometheus.CounterOpts{Namespace: metric.Namespace, Name: "job_reports_total",
		Help: "Processes that ended under a cap from the fleet, by how they fared. Only the leader counts."}
	ratios := prometheus.HistogramOpts{Namespace: metric.Namespace, Name: "job_peak_to_cap_ratio",
		Help:    "The peak of a passing job's tensors, divided by its cap. Only the leader counts.",
		Buckets: []float64{0.25, 0.5, 0.7, 0.8, 0.9, 0.95, 0.98, 0.99, 1}}
	unanswered := prometheus.CounterOpts{Namespace: metric.Namespace, Name: "unanswered_questions_total",
		Help: "Questions for a quota that had no answer. The workload is empty if the fleet does not know it."}
	return &reportMetrics{
		savings:    newSavings(),
		unanswered: prometheus.NewCounterVec(unanswered, []string{"workload", "reason"}),
		server:     s,
		reports:    prometheus.NewCounterVec(reports, []string{"workload", "outcome"}),
		ratios:     prometheus.NewHistogramVec(ratios, []string{"workload"}),
		labelled:   map[string]bool{},
	}
}

func (m *reportMetrics) count(report api.JobReport, token string) {
	m.savings.count(report, token)
	workload := report.Question.Workload
	m.mu.Lock()
	defer m.mu.Unlock()
	m.labelled[workload] = true
	m.reports.WithLabelValues(workload, string(report.Outcome)).Inc()
	if report.Outcome == jobreport.Passed && report.Peak > 0 {
		m.ratios.WithLabelValues(workload).Observe(float64(report.Peak) / float64(report.Cap))
	}
}

// followWorkloads adds the series of new workloads, and forgets all about those that were removed.
func (m *reportMetrics) followWorkloads() {
	m.mu.Lock()
	defer m.mu.Unlock()
	known := m.server.index().Open(m.server.Registry.View()).ListWorkloads()
	for workload := range m.labelled {
		if known[workload] == nil {
			m.reports.DeletePartialMatch(prometheus.Labels{"workload": workload})
			m.ratios.DeleteLabelValues(workload)
			m.unanswered.DeletePartialMatch(prometheus.Labels{"workload": workload})
			m.server.recentReports.Forget(workload)
			delete(m.labelled, workload)
		}
	}
	for workload := range known {
		m.labelled[workload] = true
		m.ratios.WithLabelValues(workload)
		for _, outcome := range jobreport.Outcomes() {
			m.reports.WithLabelValues(workload, string(outcome))
		}
	}
	workloads := slices.Collect(maps.Keys(known))
	m.savings.follow(workloads, m.server.reportingTokens())
	for _, workload := range append(workloads, unknownWorkload) {
		for _, reason := range reasonsForNoAnswer() {
			m.unanswered.WithLabelValues(workload, reason)
		}
	}
}

// Describe implements prometheus.Collector.
func (m *reportMetrics) Describe(to chan<- *prometheus.Desc) {
	m.reports.Describe(to)
	m.ratios.Describe(to)
	m.unanswered.Describe(to)
	for _, counter := range m.savings.counters() {
		counter.Describe(to)
	}
}

// Collect implements prometheus.Collector.
func (m *reportMetrics) Collect(to chan<- prometheus.Metric) {
	m.followWorkloads()
	m.reports.Collect(to)
	m.ratios.Collect(to)
	m.unanswered.Collect(to)
	for _, counter := range m.savings.counters() {
		counter.Collect(to)
	}
}
