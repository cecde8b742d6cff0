// Package queuetest exists only for released names. Start reading at internal/test/queuetest.
//
// Deprecated: It remains for existing tests only, and gets no new names.
package queuetest

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/queuetest"
	"github.com/oomfleet/oomfleet/proto"
)

// These types are those of internal/test/queuetest.
type (
	Limits = queuetest.Limits
	Suite  = queuetest.Suite
)

// NewResult returns a sample result of a task.
func NewResult(t proto.Task, agent proto.AgentID) proto.Result { return queuetest.NewResult(t, agent) }

// NewTask returns a sample task.
func NewTask(driver string, number int, fence proto.Fence) proto.Task {
	return queuetest.NewTask(driver, number, fence)
}

// Run runs the conformance tests of a queue.
func Run(t *testing.T, s Suite) { queuetest.Run(t, s) }

// Tasks returns n sample tasks.
func Tasks(driver string, n int) []proto.Task { return queuetest.Tasks(driver, n) }
