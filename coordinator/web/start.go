package web

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/fleet/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// startData is what the start page shows: what needs action, questions with their answers, and what
// the fleet does.
type startData struct {
	Asked              asked
	Subjects           []subject
	Drivers            []string
	Need, Fits, Update answered
	Running, Done      []registry.Summary
	// Rollouts has every open rollout, and the newest others.
	Rollouts rolloutList
	Fleet    fleet
	// Findings are those that have no banner of their own.
	Findings []api.Finding
}

// How many settled sweeps, closed rollouts and GPUs that need action the start page names.
const shortList, shortRollouts, shortGPUs = 5, 3, 3

func (s *site) start(r *http.Request, client *api.Client) (any, error) {
	sweeps, err := client.Sweeps(r.Context())
	if err != nil {
		return nil, err
	}
	var d startData
	// An open page that follows the fleet needs no answers, which cost a look at every cell.
	if r.URL.Query().Has("live") {
		d.Asked.Subject.Query, _ = url.ParseQuery(r.URL.Query().Get("subject"))
	} else {
		if d.Asked, d.Subjects, err = askedOf(r, client); err != nil {
			return nil, err
		}
		d.Drivers = otherDrivers(d.Asked.Subject, d.Subjects)
		for name, into := range map[string]*answered{"need": &d.Need, "fits": &d.Fits, "update": &d.Update} {
			if *into, err = s.answer(r, client, name, d.Asked); err != nil {
				return nil, err
			}
		}
	}
	for _, one := range sweeps.Sweeps {
		switch {
		case one.State == registry.SweepRunning:
			d.Running = append(d.Running, one)
		case len(d.Done) < shortList:
			d.Done = append(d.Done, one)
		}
	}
	if d.Rollouts, err = listRollouts(r, client); err != nil {
		return nil, err
	}
	if closed := slices.IndexFunc(d.Rollouts.Rows, func(r rolloutRow) bool { return !r.Open }); closed >= 0 {
		d.Rollouts.Rows = d.Rollouts.Rows[:min(len(d.Rollouts.Rows), closed+shortRollouts)]
	}
	d.Fleet, d.Findings = fleetNow(r, client, d.Running), otherFindings(r, client)
	return d, nil
}

// findingsWithin is how long the start page waits for the fleet's checks. The Health page waits for all of them.
const findingsWithin = 2 * time.Second

func otherFindings(r *http.Request, client *api.Client) []api.Finding {
	ctx, cancel := context.WithTimeout(r.Context(), findingsWithin)
	defer cancel()
	found, err := client.Health(ctx)
	if err != nil {
		return []api.Finding{{Severity: health.Warning, Message: "the fleet's checks are slow to answer", Advice: "see Health"}}
	}
	shown := []health.Kind{health.RolloutOpen, health.GPUsDiffer, health.AgentsMissing, health.AgentsQuarantined, health.CellsWaiting}
	return slices.DeleteFunc(found.Findings, func(f api.Finding) bool { return slices.Contains(shown, f.Kind) })
}

// Outdating returns the open rollouts that change the amounts of the stack that was asked about.
func (d startData) Outdating() (found []rolloutRow) {
	q := d.Asked.Subject.Query
	for _, r := range d.Rollouts.Rows {
		fromHere := string(r.Origin) == q.Get("origin") && r.BeforeGPU == q.Get("gpu") && r.BeforeDriver == q.Get("driver")
		if fromHere && r.Open && r.Action == diff.ActionChange && r.GPU == r.BeforeGPU && r.Driver != r.BeforeDriver {
			found = append(found, r)
		}
	}
	return found
}

// fleet is who works, and what is waited for.
type fleet struct {
	Counts gpuCounts
	// Urgent are the first of the GPUs that need action, and MoreUrgent counts the rest.
	Urgent     []gpuRow
	MoreUrgent int
	Waits      []proto.Wait
}

// asksWaits is how many running sweeps are asked what they wait for.
const asksWaits = 8

// fleetNow asks what the running sweeps wait for, else what the leader cannot use.
// What cannot be had is one of the things that are waited for, and holds up no page.
func fleetNow(r *http.Request, client *api.Client, running []registry.Summary) fleet {
	var f fleet
	add := func(w proto.Wait) {
		if !slices.ContainsFunc(f.Waits, func(o proto.Wait) bool { return o.Message == w.Message }) {
			f.Waits = append(f.Waits, w)
		}
	}
	for _, one := range running[:min(len(running), asksWaits)] {
		progress, err := client.Progress(r.Context(), one.Matrix.ID)
		if err != nil {
			add(proto.Wait{Message: err.Error()})
		}
		for _, w := range progress.Waits {
			add(w)
		}
	}
	if len(running) == 0 {
		at, err := client.LeaderStatus(r.Context())
		if err != nil {
			add(proto.Wait{Message: err.Error()})
		}
		for _, t := range at.Troubles {
			add(proto.Wait{Message: string(t.Part) + ": " + t.Message, Since: t.Since})
		}
	}
	gpus, err := listGPUs(r, client)
	if err != nil {
		add(proto.Wait{Message: "cannot list the agents: " + err.Error()})
	}
	f.Counts = countGPUs(gpus)
	urgent := slices.DeleteFunc(gpus, func(g gpuRow) bool { return !g.NeedsAction() })
	slices.SortStableFunc(urgent, func(a, b gpuRow) int { return trueFirst(a.Differs(), b.Differs()) })
	f.Urgent, f.MoreUrgent = urgent[:min(len(urgent), shortGPUs)], max(0, len(urgent)-shortGPUs)
	return f
}
