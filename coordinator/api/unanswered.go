package api

import (
	"errors"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/quota"
)

// unknownWorkload is the label of every workload that the fleet does not know, since anybody can make up a name.
const unknownWorkload = ""

// reasonsForNoAnswer lists the codes by which questions without an answer are counted.
func reasonsForNoAnswer() []string {
	return []string{
		string(quota.NotCovered), string(quota.UnknownDriver), string(quota.OutsideDomain), string(quota.NothingFits),
		string(quota.Ambiguous), string(quota.BadQuestion), CodeNotForProduction, CodeUnavailable,
	}
}

// quotaQuery is the parameters of a question for a quota.
type quotaQuery interface{ askedWorkload() string }

func (q *SubjectQuery) askedWorkload() string { return q.Workload }

// countUnanswered counts a question for a quota that ended in an error. query holds its parameters.
func (m *reportMetrics) countUnanswered(query quotaQuery, err error) {
	reason := CodeUnavailable
	refusal, ok := errors.AsType[*Problem](err)
	if ok && slices.Contains(reasonsForNoAnswer(), refusal.Code) {
		reason = refusal.Code
	}
	workload := unknownWorkload
	known := m.server.index().Open(m.server.Registry.View()).ListWorkloads()
	if known[query.askedWorkload()] != nil {
		workload = query.askedWorkload()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if workload != unknownWorkload {
		m.labelled[workload] = true
	}
	m.unanswered.WithLabelValues(workload, reason).Inc()
}
