package wording

import (
	"fmt"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

// runRemeasure ends a warning about something that today's GPUs have, and that has not been measured.
const runRemeasure = "run " + statustext.RemeasureCommand

// The remedies for GPUs on which measuring again would start nothing.
const (
	// GiveTheJob is for those whose agents do not have the job.
	GiveTheJob = "no agent there has the job, so give it to one, or " + askForOthers

	askForOthers = "name the other drivers when you ask"
)

// CannotEnforce is the remedy for GPUs whose agents have the job, but cannot run it under its kind of quota.
func CannotEnforce(kind proto.QuotaKind) string {
	return fmt.Sprintf("no agent there can enforce %s quotas, so %s", kind, askForOthers)
}

// adviseRemeasure takes a warning whose message is only its cause.
func adviseRemeasure(w warning.Warning) warning.Warning {
	w.Cause = w.Message
	return WithRemedy(w, runRemeasure)
}

// WithRemedy puts a remedy in the place of a warning's advice to measure again. It changes no other warning, and none
// if the remedy is "".
func WithRemedy(w warning.Warning, remedy string) warning.Warning {
	if w.Cause != "" && remedy != "" {
		w.Message = w.Cause + "; " + remedy
	}
	return w
}

// NoResult says why a workload that was swept has no answer. isInWork says that some of its cells have not finished.
func NoResult(origin proto.Origin, workload string, isInWork bool) string {
	sweep := fmt.Sprintf("the %s sweep of workload %s", origin, workload)
	if isInWork {
		return sweep + " has no result yet: wait for it, and follow it with matrix status"
	}
	return sweep + " has ended without a result, since its cells failed or were cancelled: matrix status says why"
}
