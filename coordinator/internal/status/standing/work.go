package standing

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// work is what the fleet has yet to do for a job on one GPU model and driver.
type work struct {
	// isFitting says that a fit is due, or that its check runs have not finished.
	isFitting bool
	// requests have unfinished cells, and remeasuring are those among them that measure earlier results again.
	requests, remeasuring []*request
}

// noteWork finds the job's unfinished work. fitting are the pools for which its formulas are being fitted.
func (j *jobJudge) noteWork(fitting []pool) {
	j.work = map[pool]*work{}
	j.isRunning = map[place]bool{}
	workOn := func(p pool) *work {
		j.work[p] = cmp.Or(j.work[p], &work{})
		return j.work[p]
	}

	for _, p := range fitting {
		workOn(p).isFitting = true
	}
	for _, r := range j.records {
		if r.Settled == nil {
			j.isRunning[placeOf(r.Cell)] = true
			workOn(pool{r.Cell.GPU, r.Cell.Driver}).add(r, j.requestsOf(r))
		}
	}
}

// add notes an unfinished record. requests are those that ask for it, the one of its newest sweep first.
func (w *work) add(r *registry.Record, requests []*request) {
	w.isFitting = w.isFitting || r.IsOpenCheck()
	if len(requests) == 0 {
		return
	}

	// A matrix that has had its result does not wait for the runs that a later one has asked for.
	if hadResult := r.RunsBefore > 0 || r.IsBeingRemeasured(); hadResult {
		requests = requests[:1]
	}
	w.requests = lists.AddNew(w.requests, requests...)
	if r.IsBeingRemeasured() {
		w.remeasuring = lists.AddNew(w.remeasuring, requests...)
	}
}

// listWork returns that under the drivers of some hosts. Work under any other driver changes no answer for them.
func (j *jobJudge) listWork(onModel []*hosts) (found []*work) {
	for _, h := range onModel {
		if w := j.work[poolOf(h.stack)]; w != nil {
			found = lists.AddNew(found, w)
		}
	}
	return found
}

// findAwaited reports whether some work may end a request's doubts. If that work is not the request's own, it also
// names the matrices that it belongs to.
func findAwaited(own *request, pending []*work, doubts warning.List) (mayPass bool, others []string) {
	addOthers := func(requests []*request) {
		for _, r := range requests {
			if r.matrixName != own.matrixName {
				others = lists.AddNew(others, r.name)
			}
		}
	}

	// Another matrix's cells test nothing for this one. But a formula that their runs have put in doubt is fitted again
	// only once they have finished.
	needsNewFit := len(doubts.Without(warning.Untested)) > 0
	isOwn := func(r *request) bool { return r.matrixName == own.matrixName }
	for _, w := range pending {
		switch {
		case slices.ContainsFunc(w.requests, isOwn):
			mayPass = true
		case w.isFitting:
			mayPass = true
			addOthers(w.remeasuring)
		case needsNewFit:
			mayPass = true
			addOthers(w.requests)
		}
	}
	return mayPass, others
}
