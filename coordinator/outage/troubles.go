// Package outage says why sweeps stand still. Troubles has the services that the leader cannot use, as it learns from
// its own requests to them (watched.go). WaitsForAgents names the cells that no agent works on.
//
// It only observes, and repairs nothing. Start reading at Troubles.
package outage

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/coordinator/apitypes"
	"github.com/oomfleet/oomfleet/internal/base/prose"
	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/internal/status/failure"
	"github.com/oomfleet/oomfleet/internal/status/metric"
)

func allParts() []apitypes.Part {
	return []apitypes.Part{apitypes.PartQueue, apitypes.PartTraces, apitypes.PartPrograms}
}

func codeOfTrouble(err error) apitypes.TroubleCode {
	switch {
	case errors.Is(err, queue.ErrNoLeader):
		return apitypes.TroubleNoLeader
	case errors.Is(err, queue.ErrOutOfStorage):
		return apitypes.TroubleOutOfStorage
	}
	return ""
}

// troubleLimit bounds what a part may say of itself.
const troubleLimit = 400

// Troubles has what the leader cannot use at present. It is safe for concurrent use.
type Troubles struct {
	now func() time.Time

	mu sync.Mutex // guards at
	at map[apitypes.Part]apitypes.Trouble
}

// NewTroubles returns an empty list that reads the time from now.
func NewTroubles(now func() time.Time) *Troubles {
	return &Troubles{now: now, at: map[apitypes.Part]apitypes.Trouble{}}
}

// note takes what came of asking a part for something. What ended with ctx says
// nothing about it.
func (t *Troubles) note(ctx context.Context, p apitypes.Part, err error) {
	switch {
	case err == nil:
		t.End(p)
		return
	case ctx.Err() != nil:
		return
	}
	text := prose.Cut(err.Error(), troubleLimit)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.at[p] = apitypes.Trouble{Part: p, Since: cmp.Or(t.at[p].Since, t.now()), Last: t.now(), Message: text,
		Silent: errors.Is(err, queue.ErrNoAnswer), Code: codeOfTrouble(err), Failure: failure.Of(err)}
}

// End ends the troubles with some parts.
func (t *Troubles) End(of ...apitypes.Part) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range of {
		delete(t.at, p)
	}
}

// EndAll ends them all, as at the end of a term.
func (t *Troubles) EndAll() { t.End(allParts()...) }

// List returns them in a fixed order.
func (t *Troubles) List() (out []apitypes.Trouble) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range allParts() {
		if trouble, ok := t.at[p]; ok {
			out = append(out, trouble)
		}
	}
	return out
}

// Gauge shows for each part whether it has a trouble.
func (t *Troubles) Gauge() prometheus.Collector {
	const help = "1 while sweeps wait because the leader cannot use a service, by part; " +
		"fleetctl matrix status says why."
	desc := metric.Desc("part_refuses", help, "part")
	return metric.Gauges(func(set metric.Setter) {
		now := t.List()
		for _, p := range allParts() {
			isOfPart := func(trouble apitypes.Trouble) bool { return trouble.Part == p }
			set(desc, metric.Flag(slices.ContainsFunc(now, isOfPart)), string(p))
		}
	}, desc)
}
