package apitypes

import (
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

// Part is what of the fleet a Trouble is about.
type Part string

const (
	// PartQueue takes tasks, and what agents report.
	PartQueue Part = "queue"
	// PartTraces is the trace store, as recordings and programs are read from it.
	PartTraces Part = "traces"
	// PartPrograms is the trace store, as programs are stored in it.
	PartPrograms Part = "programs"
)

// Trouble is a part of the fleet that refuses what the leader asks of it, or does
// not answer, so that sweeps stand still. It ends with the next success, with the
// term, and when nothing waits for that part any more. The audit always waits for the
// queue's answer, so a silent queue is a trouble of an idle fleet too.
type Trouble struct {
	Part Part `json:"part" doc:"queue (NATS), traces (reading the trace store) or programs (writing memory models to it)"`
	// Since is when it failed first, Last when it did so again, by the leader's
	// clock.
	Since time.Time `json:"since"`
	Last  time.Time `json:"last"`
	// Message is what it said last.
	Message string `json:"message"`
	// Silent is whether the queue gave no answer, rather than a refusal.
	Silent bool `json:"silent,omitempty" doc:"true if NATS did not respond, false if it returned an error"`
	// Code is empty if the cause is not known.
	Code TroubleCode `json:"code,omitempty" doc:"no_leader or out_of_storage, if NATS has said so"`
	// Failure is the code of Message.
	Failure proto.Failure `json:"failure,omitempty"`
}

// TroubleCode is a cause that the queue has named.
type TroubleCode string

// The codes of troubles with the queue.
const (
	// TroubleNoLeader means that NATS answers, but has no leader for a stream.
	TroubleNoLeader TroubleCode = "no_leader"
	// TroubleOutOfStorage means that NATS says that its disk is full, or that a limit on storage is reached.
	TroubleOutOfStorage TroubleCode = "out_of_storage"
)

// Wait is the trouble as a sweep's report has it, with what it costs and what to do.
func (t Trouble) Wait() proto.Wait {
	w := proto.Wait{
		Reason: proto.WaitRefused, Detail: t.Message, Since: t.Since,
		Message: "the leader cannot use a service that it needs (" + string(t.Part) + ")",
		Advice:  "see the leader's log",
	}

	switch t.Part {
	case PartQueue:
		w.Message = "NATS cannot store tasks or results"
		w.Advice = "see the NATS server's log"
		switch {
		case t.Code == TroubleOutOfStorage:
			w.Advice = "free some space on its disk or raise its limits, then restart it unless it is fleetctl queue"
		case t.Code == TroubleNoLeader:
			w.Reason = proto.WaitAgentsUnknown
			w.Message = queue.ErrNoLeader.Error()
			w.Detail = strings.ReplaceAll(w.Detail, w.Message+": ", "")
			w.Advice = statustext.CheckQueueMajority
		case t.Silent:
			w.Reason = proto.WaitAgentsUnknown
			w.Message = "NATS does not answer the coordinators, so sweeps wait"
			w.Advice = "start NATS, or " + statustext.CheckCoordinator
		}
	case PartTraces:
		w.Message = statustext.StoreName + " cannot be read, so cells get no boundaries"
		w.Cause = proto.StopStore
		w.Advice = statustext.StoreAdvice(t.Failure)
	case PartPrograms:
		w.Message = statustext.StoreName + " takes no memory models, so sweeps need more GPU runs"
		w.Cause = proto.StopStore
		w.Advice = statustext.StoreAdvice(t.Failure)
	}
	return w
}
