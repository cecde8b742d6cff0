package apiserver

import (
	"cmp"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/status/metric"
)

// account is whose jobs are added up: a workload's, under the name of a token. That is empty in a fleet without tokens.
type account struct{ workload, token string }

// savings adds up over time the memory of the jobs that report. Prometheus keeps the history.
type savings struct {
	reserved, peak, cards, died *prometheus.CounterVec

	mu       sync.Mutex // guards accounts
	accounts map[account]bool
}

func newSavings() *savings {
	counter := func(name, help string) *prometheus.CounterVec {
		help += " Only the leader counts."
		options := prometheus.CounterOpts{Namespace: metric.Namespace, Name: name, Help: help}
		return prometheus.NewCounterVec(options, []string{"workload", "token"})
	}
	return &savings{
		reserved: counter("job_reserved_byte_seconds_total", "Each job's reserve times its duration."),
		peak:     counter("job_peak_byte_seconds_total", "The peak of each job's tensors times its duration."),
		cards:    counter("job_card_byte_seconds_total", "The memory of each job's whole card times its duration."),
		died:     counter("jobs_out_of_memory_total", "Processes that ran out of memory, at their cap or the card's."),
		accounts: map[account]bool{},
	}
}

func (s *savings) counters() []*prometheus.CounterVec {
	return []*prometheus.CounterVec{s.reserved, s.peak, s.cards, s.died}
}

// count adds a job to all three sums or to none, so that they can be compared.
func (s *savings) count(report api.JobReport, token string) {
	workload := report.Question.Workload
	s.mu.Lock()
	defer s.mu.Unlock()
	s.accounts[account{workload, token}] = true
	if report.Outcome == jobreport.OutOfMemory || report.Outcome == jobreport.CardFull {
		s.died.WithLabelValues(workload, token).Inc()
	}
	listed, _ := cards.Lookup(cmp.Or(report.GPU, report.Question.GPU))
	card := cmp.Or(report.Card, listed.Usable)
	if card == 0 {
		return
	}
	s.reserved.WithLabelValues(workload, token).Add(float64(max(report.Reserve, report.Cap)) * report.Seconds)
	s.peak.WithLabelValues(workload, token).Add(float64(report.Peak) * report.Seconds)
	s.cards.WithLabelValues(workload, token).Add(float64(card) * report.Seconds)
}

// follow gives each account its series before its first job, which would otherwise show as no increase, and drops
// those of workloads and tokens that are gone.
func (s *savings) follow(workloads, tokens []string) {
	current := map[account]bool{}
	for _, workload := range workloads {
		for _, token := range tokens {
			current[account{workload, token}] = true
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, counter := range s.counters() {
		for a := range s.accounts {
			if !current[a] {
				counter.DeleteLabelValues(a.workload, a.token)
			}
		}
		for a := range current {
			counter.WithLabelValues(a.workload, a.token)
		}
	}
	s.accounts = current
}

// reportingTokens returns the names of the tokens that may send a job report.
func (s *server) reportingTokens() []string {
	if s.Tokens == nil {
		return []string{""}
	}
	var names []string
	for _, holder := range s.Tokens.current() {
		if holder.Role.meets(needsJob) {
			names = append(names, holder.Name)
		}
	}
	return names
}
