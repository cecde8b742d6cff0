package web

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// searched is how many settled sweeps are looked through for two drivers.
const searched = 30

// compareData is what the view of a rollout shows.
type compareData struct {
	// Asked are the parameters of the question, for the form.
	Asked  url.Values
	Sweeps []registry.Summary
	// Rollouts are all conclusions, and the policies that cannot start a sweep.
	Rollouts api.RolloutList
	Refused  string
	Found    *api.SweepComparison
	// Header and Rows are the table of caps and reserves.
	Header []string
	Rows   []limitRow
}

// limitRow is one cell's cap and reserve.
type limitRow struct {
	diff.Limit
	Texts []string
}

// listSweeps lists the sweeps, with each rollout's conclusion in the place of its statistical summary.
func listSweeps(r *http.Request, client *api.Client) (api.SweepList, error) {
	sweeps, err := client.Sweeps(r.Context())
	if err != nil {
		return sweeps, err
	}
	list, err := client.Rollouts(r.Context())
	conclusions := map[proto.MatrixID]string{}
	for _, one := range list.Rollouts {
		conclusions[one.Sweep.ID] = one.Conclusion
	}
	for _, s := range sweeps.Sweeps {
		if text := conclusions[s.Matrix.ID]; text != "" && s.Rollout != nil && s.Rollout.Verdict != nil {
			s.Rollout.Verdict.Summary = text
		}
	}
	return sweeps, err
}

func (s *site) compare(r *http.Request, client *api.Client) (any, error) {
	sweeps, err := client.Sweeps(r.Context())
	if err != nil {
		return nil, err
	}
	d := compareData{Asked: url.Values{}, Sweeps: sweeps.Sweeps}
	if d.Rollouts, err = client.Rollouts(r.Context()); err != nil {
		return nil, err
	}
	for _, name := range []string{"after", "before", "after_gpu", "before_gpu", "after_driver", "before_driver"} {
		if v := r.URL.Query().Get(name); v != "" {
			d.Asked.Set(name, v)
		}
	}
	if newest := d.Rollouts.Rollouts; len(d.Asked) == 0 && len(newest) > 0 {
		d.Asked = url.Values{"after": {string(newest[0].Sweep.ID)}, "before": {string(newest[0].Before)}, "before_driver": {newest[0].BeforeDriver},
			"before_gpu": {newest[0].BeforeGPU}, "after_gpu": {newest[0].GPU}, "after_driver": {newest[0].Driver}}
	}
	if d.Asked.Get("after") == "" {
		if err := d.choose(r, client); err != nil {
			return nil, err
		}
	}
	if d.Asked.Get("after") == "" {
		d.Refused = "No matrix was swept on two cards, drivers or versions of torch yet. Submit one again on the new stack, and compare the two sweeps here."
		return d, nil
	}
	found, err := client.CompareSweeps(r.Context(), d.Asked)
	if p := (*api.Problem)(nil); errors.As(err, &p) && p.GetStatus() != http.StatusUnauthorized {
		d.Refused = p.Message
		return d, nil
	}
	if err != nil {
		return nil, err
	}
	table := found.Report.Table()
	d.Found, d.Header = &found, table[0]
	for i, l := range found.Report.Rows() {
		d.Rows = append(d.Rows, limitRow{l, table[i+1]})
	}
	return d, nil
}

// choose finds the newest sweeps that have the drivers which were asked for. Where
// none were, it takes a matrix that was swept under two.
func (d *compareData) choose(r *http.Request, client *api.Client) error {
	newest := map[string]proto.MatrixID{}
	before, after := d.Asked.Get("before_driver"), d.Asked.Get("after_driver")
	open := before == "" && after == ""
	later := map[string]url.Values{} // by name, the newest sweep as the side "after"
	looked := 0
	for _, one := range d.Sweeps {
		if one.State != registry.SweepSettled || looked >= searched {
			continue
		}
		looked++
		report, err := client.Sweep(r.Context(), one.Matrix.ID)
		if err != nil {
			return err
		}
		drivers := diff.Drivers(report)
		if open && len(drivers) == 1 {
			if q := later[one.Matrix.Name]; q == nil {
				later[one.Matrix.Name] = url.Values{"after": {string(one.Matrix.ID)}, "after_driver": drivers}
			} else if q.Get("after_driver") != drivers[0] {
				q["before"], q["before_driver"] = []string{string(one.Matrix.ID)}, drivers
				d.Asked = q
				return nil
			}
		}
		if open && len(drivers) > 1 {
			before, after = drivers[0], drivers[1]
		}
		if before != "" && slices.Contains(drivers, before) && slices.Contains(drivers, after) {
			newest[before], newest[after] = one.Matrix.ID, one.Matrix.ID
			break
		}
		for _, driver := range drivers {
			if newest[driver] == "" {
				newest[driver] = one.Matrix.ID
			}
		}
	}
	if newest[before] != "" && newest[after] != "" {
		d.Asked = url.Values{"before": {string(newest[before])}, "after": {string(newest[after])}, "before_driver": {before}, "after_driver": {after}}
	}
	return nil
}

func (d compareData) table() [][]string {
	out := [][]string{{"cell", "verdict", "measure", "before_bytes", "after_bytes", "diff_bytes", "lo_bytes", "hi_bytes"}}
	if d.Found == nil {
		return out
	}
	for _, c := range d.Found.Cells {
		for _, m := range c.Measures {
			out = append(out, []string{c.Name(), string(m.Verdict), m.Name, fmt.Sprint(int64(m.Before)), fmt.Sprint(int64(m.After)), fmt.Sprint(m.Diff), fmt.Sprint(m.Lo), fmt.Sprint(m.Hi)})
		}
	}
	return out
}
