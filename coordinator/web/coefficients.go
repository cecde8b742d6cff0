package web

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/proto"
)

// coefficientsData is what the view of the fitted curves shows.
type coefficientsData struct {
	Groups []fitted
	Chosen *fitted
	Batch  int
	Curve  curve
	// Formulas are those of the chosen group; Missing is about all groups.
	Formulas []formula
	Missing  []proto.MissingFormula
	Rules    []quota.Rule // at the longest fitted length
}

// fitted is a group with what its process holds.
type fitted struct {
	Key, Name string
	proto.Coefficients
}

// curve is memory by length, taken apart by terms.
type curve struct {
	Parts            []part // from the top down
	Low, High        string // the ends of the interval
	Bytes, Lengths   []tick
	DomainAt, Domain float64
	Points           []measured
}

// part is one share of the memory of a process.
type part struct {
	Name, Class, Area string
	// Bytes is its share at the longest fitted length.
	Bytes proto.Bytes
}

// measured is the peak of one recorded run.
type measured struct {
	X, Y   float64
	SeqLen int
	Peak   proto.Bytes
}

// partOf names the share that a term belongs to: what grows with the run is one.
func partOf(term string) string {
	if strings.HasPrefix(term, "BL") || strings.HasPrefix(term, "CL") {
		return "activations"
	}
	return term
}

// partNames are the shares from the bottom up.
func partNames() []string {
	return []string{"weights", "workspaces", "activations", "slack", "context", "modules"}
}

func (s *site) coefficients(r *http.Request, client *api.Client) (any, error) {
	list, err := client.Coefficients(r.Context(), nil)
	if err != nil {
		return nil, err
	}
	d := coefficientsData{Groups: fittedOf(list.Coefficients), Missing: list.Missing}
	if len(d.Groups) == 0 {
		return d, nil
	}
	d.Chosen = &d.Groups[0]
	for i := range d.Groups {
		if d.Groups[i].Key == r.URL.Query().Get("group") {
			d.Chosen = &d.Groups[i]
		}
	}
	d.Formulas = listFormulas(r, list.Coefficients, d.Chosen.Key)
	if d.Chosen.IsLimit() { // a group without recordings has no peaks to draw
		return d, nil
	}
	d.Batch = number(r.URL.Query().Get("batch"), d.Chosen.Domain.Batch[0])
	cells, err := client.Boundaries(r.Context(), url.Values{"origin": {string(d.Chosen.Origin)}, "driver": {d.Chosen.Group.Driver}, "batch": {strconv.Itoa(d.Batch)}})
	if err != nil {
		return nil, err
	}
	cells.Boundaries = slices.DeleteFunc(cells.Boundaries, func(b api.BoundaryEntry) bool { return !ofGroup(b.CellReport, d.Chosen.Coefficients) })
	if err := d.draw(cells.Boundaries); err != nil {
		return nil, err
	}
	q := subjectQuery(groupCell(d.Chosen.Coefficients))
	q.Set("seq_len", strconv.Itoa(d.Chosen.Domain.SeqLen[1]))
	q.Set("batch", strconv.Itoa(d.Batch))
	if answer, err := client.Quota(r.Context(), q); err == nil { // without one there is nothing to set rules beside
		d.Rules = answer.Article
	}
	return d, nil
}

func groupKey(c proto.Coefficients) string {
	return url.Values{"o": {string(c.Origin)}, "w": {c.Group.Workload.Name, proto.EnvString(c.Group.Workload.Params)}, "g": {c.Group.GPU}, "d": {c.Group.Driver},
		"t": {c.Group.Torch}, "c": {strconv.Itoa(c.Group.ChunkSize)}, "e": {proto.EnvString(c.Group.Env)}, "k": {string(c.QuotaKind)}}.Encode()
}

// fittedOf takes from each group the curve that counts most of a process.
func fittedOf(curves []proto.Coefficients) (groups []fitted) {
	seen := map[string]bool{}
	var names []subject
	for _, target := range []fit.Target{fit.Process, fit.Reserved, fit.Allocated, proto.TargetReserve, proto.TargetCap} {
		for _, c := range curves {
			if key := groupKey(c); c.Target == string(target) && !seen[key] {
				seen[key] = true
				groups = append(groups, fitted{Key: key, Coefficients: c})
				about := subject{Query: subjectQuery(groupCell(c)), Name: subjectName(groupCell(c))}
				about.Query["param"] = append(about.Query["param"], "torch "+c.Group.Torch, string(c.QuotaKind)+" quotas")
				names = append(names, about)
			}
		}
	}
	tellApart(names)
	for i := range groups {
		groups[i].Name = names[i].Name
	}
	return groups
}

// groupCell is what all cells of a fitted group have in common.
func groupCell(c proto.Coefficients) proto.CellReport {
	g := c.Group
	return proto.CellReport{Workload: g.Workload, GPU: g.GPU, Driver: g.Driver, ChunkSize: g.ChunkSize, Env: g.Env, Origin: c.Origin}
}

// ofGroup is whether a cell is one of those that coefficients are fitted to.
func ofGroup(b proto.CellReport, c proto.Coefficients) bool {
	g := c.Group
	return b.GPU == g.GPU && b.Driver == g.Driver && b.Workload.Equal(g.Workload) && b.ChunkSize == g.ChunkSize &&
		proto.EnvString(b.Env) == proto.EnvString(g.Env) && b.QuotaKind == c.QuotaKind && b.Origin == c.Origin
}

// samples is how many lengths a curve is drawn through.
const samples = 40

// draw makes the curve of the chosen group; it goes on for a quarter beyond the
// domain.
func (d *coefficientsData) draw(cells []api.BoundaryEntry) error {
	c := d.Chosen
	model, err := quota.ModelOf(c.Coefficients)
	if err != nil {
		return fmt.Errorf("the coefficients of %s %w", c.Name, err)
	}
	longest := c.Domain.SeqLen[1] + c.Domain.SeqLen[1]/4
	x := scale{0, float64(longest), 0, side}
	y := scale{0, float64(model.Predict(longest, d.Batch).Hi) * 1.04, side, 0}
	var low, high outline
	sums := make([][]float64, samples+1) // by length, the shares piled up
	for i := range sums {
		length := max(1, longest*i/samples)
		share := map[string]float64{}
		for _, t := range model.Terms {
			share[partOf(t.Name)] += t.Value * fit.Variable(t.Name, length, d.Batch)
		}
		sum := 0.0
		for _, name := range partNames() {
			sum += share[name]
			sums[i] = append(sums[i], sum)
		}
		p := model.Predict(length, d.Batch)
		low.to(x.at(float64(length)), y.at(float64(p.Lo)))
		high.to(x.at(float64(length)), y.at(float64(p.Hi)))
	}
	d.Curve = curve{Low: low.text.String(), High: high.text.String(), DomainAt: round(x.at(float64(c.Domain.SeqLen[0]))), Bytes: scale{y.from, y.to, 100, 0}.byteTicks(5),
		Lengths: scale{x.from, x.to, 0, 100}.ticks(6, func(v float64) string { return fmt.Sprintf("%.0f", v) })}
	d.Curve.Domain = round(x.at(float64(c.Domain.SeqLen[1])) - d.Curve.DomainAt)
	for n, name := range partNames() {
		var area outline
		for i := range sums {
			area.to(x.at(float64(longest*i/samples)), y.at(sums[i][n]))
		}
		for i := len(sums) - 1; i >= 0; i-- {
			below := 0.0
			if n > 0 {
				below = sums[i][n-1]
			}
			area.to(x.at(float64(longest*i/samples)), y.at(below))
		}
		var bytes float64
		for _, t := range model.Terms {
			if partOf(t.Name) == name {
				bytes += t.Value * fit.Variable(t.Name, c.Domain.SeqLen[1], d.Batch)
			}
		}
		d.Curve.Parts = append([]part{{name, "p" + strconv.Itoa(n), area.text.String() + "Z", proto.Bytes(bytes)}}, d.Curve.Parts...)
	}
	for _, b := range cells {
		if b.ProcessPeak > 0 {
			d.Curve.Points = append(d.Curve.Points, measured{round(x.at(float64(b.SeqLen)) / 10), round(y.at(float64(b.ProcessPeak)) / 10), b.SeqLen, b.ProcessPeak})
		}
	}
	return nil
}

func (d coefficientsData) table() [][]string {
	out := [][]string{{"group", "term", "value", "unit", "lo", "hi"}}
	if d.Chosen == nil {
		return out
	}
	for _, t := range d.Chosen.Terms {
		out = append(out, []string{d.Chosen.Name, t.Name, fmt.Sprint(t.Value), t.Unit, fmt.Sprint(t.Lo), fmt.Sprint(t.Hi)})
	}
	return out
}
