package web

import (
	"net/http"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// startData is what the start page shows: questions with their answers, and what
// the fleet does.
type startData struct {
	Asked              asked
	Subjects           []subject
	Drivers            []string
	Need, Fits, Update answered
	Running, Done      []registry.Summary
	Rollouts           api.RolloutList
	Fleet              fleet
}

// How many settled sweeps and rollouts the start page has.
const shortList, shortRollouts = 6, 2

func (s *site) start(r *http.Request, client *api.Client) (any, error) {
	sweeps, err := client.Sweeps(r.Context())
	if err != nil {
		return nil, err
	}
	var d startData
	// An open page that follows the fleet needs no answers, which cost a look at every cell.
	if !r.URL.Query().Has("live") {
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
	if d.Rollouts, err = client.Rollouts(r.Context()); err != nil {
		return nil, err
	}
	d.Rollouts.Rollouts = d.Rollouts.Rollouts[:min(len(d.Rollouts.Rollouts), shortRollouts)]
	d.Fleet = fleetNow(r, client, d.Running)
	return d, nil
}

// fleet is who works, and what is waited for.
type fleet struct {
	Agents []proto.AgentInfo
	Waits  []proto.Wait
}

// Busy is how many agents run something.
func (f fleet) Busy() (n int) {
	for _, a := range f.Agents {
		if a.State == proto.AgentBusy {
			n++
		}
	}
	return n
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
	agents, err := client.Agents(r.Context())
	if err != nil {
		add(proto.Wait{Message: "cannot list the agents: " + err.Error()})
	}
	f.Agents = agents.Agents
	for _, a := range f.Agents {
		if a.Reason != "" {
			add(proto.Wait{Message: "agent " + string(a.ID) + " is " + string(a.State), Detail: a.Reason})
		}
	}
	return f
}
