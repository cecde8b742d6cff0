package web

import (
	"net/http"
	"net/url"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/job/jobchange"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// startData is what the start page shows: whether the fleet is fine, questions with their answers,
// and what the fleet does.
type startData struct {
	Asked              asked
	Subjects           []subject
	Drivers            []string
	Need, Fits, Update answered
	// FitsLater leaves Fits to the page's script. On a large card that search takes seconds, which must not
	// hold up the verdict.
	FitsLater     bool
	Running, Done []registry.Summary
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
	var d startData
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
	// An open page that follows the fleet needs no answers, which cost a look at every cell.
	if r.URL.Query().Has("live") {
		d.Asked.Subject.Query, _ = url.ParseQuery(r.URL.Query().Get("subject"))
		return nil
	}
	d.Asked, d.Subjects, err = askedOf(r, client)
	if err != nil {
		return err
	}
	d.Drivers = otherDrivers(d.Asked.Subject, d.Subjects)
	answers := map[string]*answered{"need": &d.Need, "update": &d.Update}
	if r.URL.Query().Has("answer") {
		answers["fits"] = &d.Fits
	} else {
		d.FitsLater = true
	}
	for name, into := range answers {
		*into, err = s.answer(r, client, name, d.Asked)
		if err != nil {
			return err
		}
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
