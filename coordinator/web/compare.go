package web

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// compareData is what the view of a rollout shows.
type compareData struct {
	// Asked are the parameters of the question, for the form.
	Asked   url.Values
	Sweeps  []registry.Summary
	Refused string
	Found   *api.SweepComparison
	// Standing is that of the later side's matrix. It is nil if there is none.
	Standing *standing
	// Rollout is nil if the two sides are not a rollout, but somebody's own choice.
	Rollout *rolloutRow
	Chart   changeChart
	Hosts   []hostGroup
	// Header and Rows are the table of caps and reserves.
	Header []string
	Rows   []limitRow
}

// limitRow is one cell's cap and reserve.
type limitRow struct {
	diff.Limit
	Texts []string
}

// IsLost reports whether the cell fails on the new stack, or does not fit its card.
func (l limitRow) IsLost() bool {
	return l.After.Boundary == 0 || l.After.Card > 0 && l.After.Reserve > l.After.Card
}

// CSV returns the address of the comparison as a table.
func (d compareData) CSV() string { return "/compare?" + d.Asked.Encode() + "&format=csv" }

// sideParameters name the two sides of a comparison in an address.
func sideParameters() []string {
	return []string{"after", "before", "after_gpu", "before_gpu", "after_driver", "before_driver"}
}

func (s *site) compare(r *http.Request, client *api.Client) (any, error) {
	sweeps, err := client.Sweeps(r.Context())
	if err != nil {
		return nil, err
	}
	rollouts, err := listRollouts(r, client)
	if err != nil {
		return nil, err
	}
	d := compareData{Asked: url.Values{}, Sweeps: sweeps.Sweeps}
	for _, name := range sideParameters() {
		if v := r.URL.Query().Get(name); v != "" {
			d.Asked.Set(name, v)
		}
	}
	if i := slices.IndexFunc(rollouts.Rows, d.isAsked); i >= 0 {
		d.Rollout, d.Asked = &rollouts.Rows[i], rollouts.Rows[i].sides()
	} else if !d.Asked.Has("after") && !d.chooseSweeps() {
		d.Refused = "No matrix was swept on two cards, drivers or versions of torch yet. Submit one again on the new stack, and compare the two sweeps here."
		return d, nil
	}
	d.Standing, err = askStanding(r, client, proto.MatrixID(d.Asked.Get("after")))
	if err != nil {
		return nil, err
	}
	found, err := client.CompareSweeps(r.Context(), d.question())
	if err != nil {
		d.Refused, err = refusal(err)
		if isBehind := d.Standing != nil && d.Standing.Behind; isBehind && !d.Asked.Has("before") {
			d.Refused = "There is no report, because " + d.Standing.Matrix + " is not measured yet after the change."
		}
		return d, err
	}
	if d.Standing != nil {
		d.Standing.isBesideDoubt = found.Report.Earlier
	}
	if d.Rollout != nil {
		d.Rollout.isBesideDoubt = !d.Standing.IsTrusted()
	}
	table := found.Report.Table()
	d.Found, d.Header, d.Chart = &found, table[0], drawChanges(found.Report.Rows())
	for i, l := range found.Report.Rows() {
		d.Rows = append(d.Rows, limitRow{l, table[i+1]})
	}
	if found.Report.Nodes != nil {
		gpus, _ := listGPUs(r, client) // without NATS, the report still has the counts
		d.Hosts = groupHosts(gpus, found.Document)
	}
	return d, nil
}

// isAsked reports whether a rollout has everything that the address names.
func (d compareData) isAsked(r rolloutRow) bool {
	for name, values := range r.sides() {
		if want := d.Asked.Get(name); want != "" && want != values[0] {
			return false
		}
	}
	return true
}

// question adds the margin and confidence by which the list judged the rollout, so that both say the same.
func (d compareData) question() url.Values {
	q := maps.Clone(d.Asked)
	if r := d.Rollout; r != nil && r.Margin > 0 && r.Confidence > 0 {
		q.Set("margin_bytes", fmt.Sprint(int64(r.Margin)))
		q.Set("confidence", fmt.Sprint(r.Confidence))
	}
	return q
}

// chooseSweeps completes an address that names no rollout and no sweep. It takes the newest matrix that was swept
// under both drivers of the address, or under any two. Failing that, it takes the newest sweep of each driver.
func (d *compareData) chooseSweeps() bool {
	type side struct{ name, sweep, driver string }
	sidesOf := func(which string) (sides []side) {
		gpu, want := d.Asked.Get(which+"_gpu"), d.Asked.Get(which+"_driver")
		for _, s := range d.Sweeps {
			hasGPU := gpu == "" || slices.ContainsFunc(strings.Split(s.GPU, ", "), func(model string) bool { return cards.SameGPU(gpu, model) })
			for _, driver := range slices.Backward(strings.Split(s.Driver, ", ")) {
				if s.State == registry.SweepSettled && hasGPU && (want == "" || want == driver) {
					sides = append(sides, side{s.Matrix.Name, string(s.Matrix.ID), driver})
				}
			}
		}
		return sides
	}
	take := func(before, after side) bool {
		maps.Copy(d.Asked, url.Values{"before": {before.sweep}, "before_driver": {before.driver}, "after": {after.sweep}, "after_driver": {after.driver}})
		return true
	}
	befores, afters, newest := sidesOf("before"), sidesOf("after"), map[string]side{}
	for _, after := range slices.Backward(afters) {
		newest[after.name] = after
	}
	for _, before := range befores {
		if after, ok := newest[before.name]; ok && after.driver != before.driver {
			return take(before, after)
		}
	}
	return d.Asked.Has("before_driver") && d.Asked.Has("after_driver") && len(befores) > 0 && len(afters) > 0 && take(befores[0], afters[0])
}

// hostGroup has the nodes that have come equally far in a rollout. More counts those that are not named.
type hostGroup struct {
	Title, Class string
	Hosts        []string
	More         int
}

// namedHosts is how many nodes a hostGroup names.
const namedHosts = 200

// groupHosts sorts the nodes of a rollout by its own counting.
func groupHosts(gpus []gpuRow, d diff.Document) []hostGroup {
	groups := []hostGroup{
		{Title: "Different", Class: health.Warning}, {Title: "Upgraded, not checked", Class: unknown},
		{Title: "Upgraded and good", Class: good}, {Title: "Partly upgraded", Class: unknown},
		{Title: "Not upgraded", Class: unknown},
	}
	stacks := d.Short()
	for _, rows := range lists.Group(gpus, gpuRow.Name) {
		agents := lists.Map(rows, func(g gpuRow) proto.AgentInfo { return g.AgentInfo })
		n := diff.CountNodes(agents, d.Basis.Origin, stacks.From, stacks.To)
		if n == nil {
			continue
		}
		isIn := []bool{n.Different > 0, n.Upgraded > n.Checked, n.Checked > 0, n.GPUs.Upgraded > 0, true}
		group := &groups[slices.Index(isIn, true)]
		if len(group.Hosts) < namedHosts {
			group.Hosts = append(group.Hosts, rows[0].Name())
		} else {
			group.More++
		}
	}
	return slices.DeleteFunc(groups, func(g hostGroup) bool { return len(g.Hosts) == 0 })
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
