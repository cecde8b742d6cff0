package health

import (
	"cmp"
	"context"
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/internal/status/metric"
)

const (
	// CheckTimeout is how long a check may wait. With an answer's way back it stays below
	// Prometheus's default scrape timeout of 10 seconds.
	CheckTimeout = 5 * time.Second
	// reuseFor is how long a report stands, so that many readers cause few checks.
	reuseFor = time.Second
)

// Limits say from when something counts as a weakness. Zero is the default, and a negative limit is never reached.
type Limits struct {
	// CertificateNotice is how long before its end a certificate is reported.
	CertificateNotice time.Duration `yaml:"certificate_notice,omitempty"`
	// MaxBackupAge is how old the last backup may be.
	MaxBackupAge time.Duration `yaml:"max_backup_age,omitempty"`
	// MaxAgentAbsence is how long an agent may stay stopped without a drain.
	MaxAgentAbsence time.Duration `yaml:"max_agent_absence,omitempty"`
}

const day = 24 * time.Hour

// certificateNotice is by default just after the time at which tools renew: with 30 days left, or with a third of
// the lifetime, as cert-manager and step-ca do.
func (l Limits) certificateNotice(c Certificate) time.Duration {
	return cmp.Or(l.CertificateNotice, min(28*day, max(0, c.lifetime()/4)))
}

// maxBackupAge by default allows for a weekly backup that runs late.
func (l Limits) maxBackupAge() time.Duration { return cmp.Or(l.MaxBackupAge, 8*day) }

// maxAgentAbsence by default allows for a repair, and for an agent that is started only every night.
func (l Limits) maxAgentAbsence() time.Duration { return cmp.Or(l.MaxAgentAbsence, day) }

// Report is what checks have seen.
type Report struct {
	Findings     []Finding
	Certificates []Certificate
}

// Check looks at one part of the fleet. It must return soon after ctx ends.
type Check func(ctx context.Context) Report

// run makes a finding of a panic. Every coordinator runs the same checks, so that would otherwise end them all.
func (check Check) run(ctx context.Context) (report Report) {
	defer func() {
		if p := recover(); p != nil {
			detail := fmt.Sprintf("%v; %s", p, debug.Stack())
			report.Findings = []Finding{Panicked("check", "a check of the fleet's health has panicked", detail, 1)}
		}
	}()
	return check(ctx)
}

// Monitor runs checks whenever somebody asks, so it sees an idle fleet's faults too.
// It is safe for concurrent use, and the zero value has no checks.
type Monitor struct {
	Limits Limits

	isExpired atomic.Bool

	mu      sync.Mutex // guards the rest, and lets one round of checks run at a time
	checks  []Check
	last    Report
	expires time.Time
}

// Add adds checks.
func (m *Monitor) Add(checks ...Check) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.checks = append(m.checks, checks...)
}

// Expire makes the next Report run the checks, so that whoever has just ended a finding does not see it again.
func (m *Monitor) Expire() { m.isExpired.Store(true) }

// Report runs all checks at once, unless that has just been done. The caller must not change the result.
func (m *Monitor) Report(ctx context.Context) Report {
	m.mu.Lock()
	defer m.mu.Unlock()
	if isExpired := m.isExpired.Swap(false); !isExpired && time.Now().Before(m.expires) {
		return m.last
	}
	// Others get the report too, so it does not end with this caller.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), CheckTimeout)
	defer cancel()
	reports := make([]Report, len(m.checks))
	var running sync.WaitGroup
	for i, check := range m.checks {
		running.Go(func() { reports[i] = check.run(ctx) })
	}
	running.Wait()
	var all Report
	for _, r := range reports {
		all.Findings = append(all.Findings, r.Findings...)
		all.Certificates = append(all.Certificates, r.Certificates...)
	}
	all.Findings = Merge(all.Findings, m.Limits.Expiring(all.Certificates, time.Now()))
	m.last, m.expires = all, time.Now().Add(reuseFor)
	return all
}

// Metrics returns gauges of the findings and of the certificates' ends.
func (m *Monitor) Metrics(ctx context.Context) prometheus.Collector {
	findings := metric.Desc("findings", "Servers, agents, cells or traces with this kind of weakness, as this coordinator sees it; fleetctl cluster status describes them.", "kind")
	expiry := metric.Desc("certificate_expiry_timestamp_seconds", "When the first certificate in the chain of this use expires, in Unix time.", "use")
	lifetime := metric.Desc("certificate_lifetime_seconds", "For how long that certificate was issued.", "use")
	return metric.Gauges(func(set metric.Setter) {
		report := m.Report(ctx)
		counts := map[Kind]int{}
		for _, f := range report.Findings {
			counts[f.Kind] += f.Count
		}
		for _, kind := range Kinds() {
			set(findings, float64(counts[kind]), string(kind))
		}
		seen := map[string]bool{}
		for _, c := range slices.SortedFunc(slices.Values(report.Certificates), func(a, b Certificate) int { return a.NotAfter.Compare(b.NotAfter) }) {
			if !seen[c.Use] {
				seen[c.Use] = true
				set(expiry, float64(c.NotAfter.Unix()), c.Use)
				set(lifetime, c.lifetime().Seconds(), c.Use)
			}
		}
	}, findings, expiry, lifetime)
}
