package oldwording

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// The sentences in this file are those of release 0.11.0.

func TestTheErrorsOfAnOlderCoordinatorGetTheirCause(t *testing.T) {
	for message, want := range map[string]proto.ProblemCause{
		"this coordinator is busy with other requests: try another one, or retry in a few seconds": proto.ProblemBusy,
		"the answer takes more than a minute to compute: ask for single lengths and batches, " +
			"or try again when the machine is less busy": proto.ProblemTooSlow,
		"no result is known to be out of date: name a matrix file to measure its cells again, " +
			"or look for a change with fleetctl agents check --all": proto.ProblemNothingOutdated,
		"this coordinator has just started and is catching up with the raft log; " +
			"ask another one, or see fleetctl cluster status if this lasts": proto.ProblemCatchingUp,
		`unknown query parameter "torch"; known here: gpu`: proto.ProblemUnknownParameter,
		"no such path; /openapi.json lists all paths":      proto.ProblemUnknownPath,
		"there is no such sweep":                           "",
	} {
		if got := ProblemCause(message); got != want {
			t.Errorf("%s: got %q, want %q", message, got, want)
		}
	}
}

func TestAnAgentsCodeCountsBeforeItsWords(t *testing.T) {
	const aside = "its GPU differs from the others of its model, so it runs no cells; see fleetctl agents list"
	for reason, want := range map[string]proto.StopCause{
		"a finished run waits to be delivered: store the trace: no answer": proto.StopStore,
		"take a task: no answer": proto.StopQueue,
		"process 7 uses the GPU": proto.StopOtherJobs,
		aside:                    proto.StopSetAside,
		"the driver is gone":     proto.StopFault,
	} {
		agent := proto.AgentInfo{State: proto.AgentWaiting, Reason: reason}
		if got := StopCause(agent); got != want {
			t.Errorf("%s: got %q, want %q", reason, got, want)
		}
		agent.Cause = proto.StopFault
		if got := StopCause(agent); got != proto.StopFault {
			t.Errorf("%s: the code gave way to %q", reason, got)
		}
	}
}

func TestStoredWordsAreStillRead(t *testing.T) {
	for name, isRead := range map[string]bool{
		"a cell":  IsAbandoned("the job changed before this cell was measured (job.py); submit the matrix again"),
		"a check": BlamesAgent("its agent went offline") && BlamesAgent("its agent is draining (no reason given)"),
		"a fit":   ListsFailedRuns("did not fit the card: length 900"),
	} {
		if !isRead {
			t.Errorf("the words of %s have changed", name)
		}
	}
}
