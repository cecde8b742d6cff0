package web

import (
	"net/http"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// startData is what the start page shows: whether the fleet is fine, questions with their answers,
// and what the fleet does.
type startData struct {
	// Index is the position in the fleet's log. When it has moved, an open page asks its questions again.
	Index    uint64
	Asked    asked
	Subjects []subject
	Drivers  []string
	// An answer that is nil is left to the page's script.
	Need, Fits, Update *answered
	Running, Done      []registry.Summary
	// Rollouts has every open rollout, and the newest others.
	Rollouts rolloutList
	Fleet    fleet
}

// How many settled sweeps and closed rollouts the start page names.
const shortList, shortRollouts = 5, 3

func (s *site) start(r *http.Request, client *api.Client) (any, error) {
	sweeps, err := client.Sweeps(r.Context())
	if err != nil {
		return nil, err
	}
	d := startData{Index: sweeps.AppliedIndex}
	for _, one := range sweeps.Sweeps {
		isSpotCheck := one.Matrix.Name == jobchange.SweepName && one.Rollout != nil && one.Rollout.Trigger != nil
		switch {
		case isSpotCheck: // the top of the page has its progress
		case one.State == registry.SweepRunning || one.Fitting:
			d.Running = append(d.Running, one)
		case len(d.Done) < shortList:
			d.Done = append(d.Done, one)
		}
	}
	// Each of these may wait for a service that is down, so they wait side by side.
	var asking sync.WaitGroup
	asking.Go(func() { d.Fleet.health = askFindings(r, client) })
	asking.Go(func() { d.Fleet.waits = askWaits(r, client, d.Running) })
	asking.Go(func() { d.Fleet.setGPUs(listGPUs(r, client)) })
	defer asking.Wait()
	d.Rollouts, err = listRollouts(r, client)
	if err != nil {
		return nil, err
	}
	if closed := slices.IndexFunc(d.Rollouts.Rows, func(r rolloutRow) bool { return !r.Open }); closed >= 0 {
		d.Rollouts.Rows = d.Rollouts.Rows[:min(len(d.Rollouts.Rows), closed+shortRollouts)]
	}
	return &d, s.addAnswers(r, client, &d)
}

func (s *site) addAnswers(r *http.Request, client *api.Client, d *startData) (err error) {
	d.Asked, d.Subjects, err = askedOf(r, client)
	if err != nil {
		return err
	}
	d.Drivers = otherDrivers(d.Asked.Subject, d.Subjects)
	if !slices.Contains(d.Drivers, d.Asked.Driver) { // the answer is for the driver that the menu shows
		d.Asked.Driver = ""
		if len(d.Drivers) > 0 {
			d.Asked.Driver = d.Drivers[0]
		}
	}
	if r.URL.Query().Has("live") { // an open page asks each question by itself
		return nil
	}
	answers := map[string]**answered{"need": &d.Need, "update": &d.Update}
	if r.URL.Query().Has("answer") { // on a large card this search takes seconds, which must not hold up the verdict
		answers["fits"] = &d.Fits
	}
	for name, into := range answers {
		found, err := s.answer(r, name, d.Asked)
		if err != nil {
			return err
		}
		*into = &found
	}
	return nil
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
