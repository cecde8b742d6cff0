package web

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// findingsWithin is how long the start page waits for the fleet's checks. The Health page waits for all of them.
	findingsWithin = 2 * time.Second
	// asksWaits is how many running sweeps are asked what they wait for.
	asksWaits = 8
	// shortGPUs is how many of the GPUs that need action the start page names.
	shortGPUs = 3
)

// fleet is how the fleet is doing, for the top and the side of the start page.
type fleet struct {
	health api.Health
	// gpuError says why it is not known which agents are online.
	gpuError error
	Counts   gpuCounts
	// Urgent are the first of the GPUs that need action, and MoreUrgent counts the rest.
	Urgent     []gpuRow
	MoreUrgent int
	waits      []proto.Wait
}

// askFindings returns the fleet's findings, or a note that they could not be had in time.
func askFindings(r *http.Request, client *api.Client) api.Health {
	ctx, cancel := context.WithTimeout(r.Context(), findingsWithin)
	defer cancel()
	found, err := client.Health(ctx)
	switch {
	case err == nil:
		return found
	case ctx.Err() != nil:
		return api.Health{Notes: []string{"the fleet's checks are slow to answer; Health waits for them"}}
	}
	note := statustext.Explain("the fleet's checks failed", err.Error(), statustext.NoteLimit)
	return api.Health{Notes: []string{note}}
}

// askWaits returns what the first running sweeps wait for.
func askWaits(r *http.Request, client *api.Client, running []registry.Summary) (waits []proto.Wait) {
	for _, one := range running[:min(len(running), asksWaits)] {
		progress, err := client.Progress(r.Context(), one.Matrix.ID)
		if err != nil {
			waits = append(waits, proto.Wait{Message: err.Error()})
		}
		waits = append(waits, progress.Waits...)
	}
	return statustext.DistinctWaits(waits)
}

func (f *fleet) setGPUs(gpus []gpuRow, err error) {
	f.gpuError = err
	f.Counts = countGPUs(gpus)
	urgent := lists.Keep(gpus, gpuRow.NeedsAction)
	slices.SortStableFunc(urgent, func(a, b gpuRow) int { return trueFirst(a.Differs(), b.Differs()) })
	f.Urgent = urgent[:min(len(urgent), shortGPUs)]
	f.MoreUrgent = len(urgent) - len(f.Urgent)
}

func (f fleet) has(kind health.Kind) bool {
	return slices.ContainsFunc(f.health.Findings, func(found api.Finding) bool { return found.Kind == kind })
}

// Failures are the findings that keep the fleet from its work.
func (f fleet) Failures() []api.Finding {
	return lists.Keep(f.health.Findings, func(found api.Finding) bool { return found.Severity == health.Failing })
}

// Warnings are the other findings, except those for which the page lists the rollouts or GPUs themselves.
func (f fleet) Warnings() []api.Finding {
	return lists.Keep(f.health.Findings, func(found api.Finding) bool {
		switch found.Kind {
		case health.RolloutOpen:
			return false
		case health.GPUsDiffer, health.AgentsMissing, health.AgentsQuarantined:
			blamesService := found.Subject == statustext.StoreName || found.Subject == statustext.QueueName
			return blamesService || len(f.Urgent) == 0
		}
		return found.Severity != health.Failing
	})
}

// IsEmpty reports whether the fleet has nothing to answer from.
func (f fleet) IsEmpty() bool { return f.health.Empty }

// UnderWay lists the spot checks and the sweeps of changed jobs.
func (f fleet) UnderWay() []string { return f.health.UnderWay }

// Unchecked says what could not be looked at.
func (f fleet) Unchecked() []string {
	if f.gpuError == nil || f.has(health.QueueDown) {
		return f.health.Notes
	}
	return lists.AddNew(f.health.Notes, f.gpuError.Error())
}

// Waits are those that no finding explains.
func (f fleet) Waits() []proto.Wait {
	if len(f.Failures()) > 0 {
		return nil
	}
	return lists.Keep(f.waits, func(w proto.Wait) bool {
		return w.Reason != proto.WaitNoAgent || !f.has(health.CellsWaiting)
	})
}

// IsFine reports whether every check has answered, nothing needs a person, and no job is being measured again.
func (d startData) IsFine() bool {
	f := d.Fleet
	troubles := len(f.health.Findings) + len(f.Unchecked()) + len(f.Urgent) + len(d.Rollouts.Blocked)
	troubles += len(f.UnderWay())
	return troubles == 0 && !slices.ContainsFunc(d.Rollouts.Rows, rolloutRow.NeedsAction)
}
