package api

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
)

// WayOut is advice at the end of a refusal that names a parameter.
type WayOut = answer.WayOut

// ProblemOfRefusal returns the answer to a question that has none.
func ProblemOfRefusal(refusal *answer.Refusal) *Problem {
	p := NewProblem(statusOf(refusal.Code), string(refusal.Code), refusal.Why)
	for _, way := range refusal.WaysOut {
		p.AddWayOut(way)
	}
	return p
}

// AddWayOut ends the message with more advice.
func (p *Problem) AddWayOut(way WayOut) {
	p.Why = cmp.Or(p.Why, p.Message)
	p.WaysOut = append(p.WaysOut, way)
	p.Message = p.Describe(WayOut.WithParameter)
}

// DropWayOut takes the advice about a parameter out of the message, for readers who cannot set it.
func (p *Problem) DropWayOut(parameter string) {
	p.WaysOut = slices.DeleteFunc(p.WaysOut, func(way WayOut) bool { return way.Parameter == parameter })
	p.Message = p.Describe(WayOut.WithParameter)
}

// TakeCommand takes the advice to run a command out of the message. It returns that command, or "" if there is none.
func (p *Problem) TakeCommand() string {
	at := slices.IndexFunc(p.WaysOut, func(way WayOut) bool { return way.Command != "" })
	if at < 0 {
		return ""
	}

	command := p.WaysOut[at].Command
	p.WaysOut = slices.Delete(p.WaysOut, at, at+1)
	p.Message = p.Describe(WayOut.WithParameter)
	return command
}

// Describe returns the message with its ways out in other words.
func (p *Problem) Describe(describe func(WayOut) string) string {
	return answer.DescribeRefusal(cmp.Or(p.Why, p.Message), p.WaysOut, describe)
}

// statusOf is the status of a refusal: the question's own fault, or nothing to
// answer it from.
func statusOf(code answer.Code) int {
	switch code {
	case answer.BadQuestion, answer.Ambiguous:
		return http.StatusBadRequest
	case answer.UnknownDriver, answer.NotCovered:
		return http.StatusNotFound
	case answer.OutsideDomain, answer.NothingFits:
		return http.StatusUnprocessableEntity
	}
	panic("api: a refusal without a status: " + string(code))
}
