package apiserver

import (
	"errors"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

// unknownWorkload is the label of every workload that the fleet does not know, since anybody can make up a name.
const unknownWorkload = ""

// reasonsForNoAnswer lists the codes by which questions without an answer are counted.
func reasonsForNoAnswer() []string {
	return []string{
		string(answer.NotCovered), string(answer.UnknownDriver), string(answer.OutsideDomain),
		string(answer.NothingFits),
		string(answer.Ambiguous), string(answer.BadQuestion), api.CodeNotForProduction, api.CodeUnavailable,
	}
}

// quotaQuery is the parameters of a question for a quota.
type quotaQuery interface{ askedJob() answer.Question }

// askedJob returns a question with only the workload and the origin.
func (q *SubjectQuery) askedJob() answer.Question {
	return answer.Question{Subject: answer.Subject{Workload: q.Workload}, Origin: proto.Origin(q.Origin)}
}

// countUnanswered counts a question for a quota that ended in an error. query holds its parameters.
func (m *reportMetrics) countUnanswered(query quotaQuery, err error) {
	reason := api.CodeUnavailable
	refusal, ok := errors.AsType[*api.Problem](err)
	if ok && slices.Contains(reasonsForNoAnswer(), refusal.Code) {
		reason = refusal.Code
	}
	workload := unknownWorkload
	known := m.server.index().Open(m.server.Registry.View()).ListWorkloads()
	if asked := query.askedJob().Workload; known[asked] != nil {
		workload = asked
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if workload != unknownWorkload {
		m.labelled[workload] = true
	}
	m.unanswered.WithLabelValues(workload, reason).Inc()
}
