// Package refusal has the errors with which the leader and its parts turn down a person's request.
package refusal

import (
	"errors"

	"github.com/oomfleet/oomfleet/proto"
)

// Error is returned when the registry refuses a command that a person
// asked for. Nothing was changed, and the same again is refused again.
type Error struct {
	// Why is a sentence for people.
	Why string
	// Cause is set where a client acts on it.
	Cause proto.ProblemCause
	// LeftToOthers says that Why names outdated matrices of other teams.
	LeftToOthers bool
}

// Error is the registry's sentence.
func (e *Error) Error() string { return "request refused: " + e.Why }

// ErrAgentsUnknown is returned when a matrix names what is installed, and the queue
// does not say which agents there are.
var ErrAgentsUnknown = errors.New("the agents that the matrix asks for cannot be listed")
