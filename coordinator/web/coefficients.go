package web

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// coefficientsData is what the page of one group's formulas shows.
type coefficientsData struct {
	Groups []fitted
	Chosen *fitted
	// Picked is the key that the menu shows. Chosen has another if no formula holds under all drivers.
	Picked string
	// Batch is the batch size that is drawn, out of Batches.
	Batch      int
	TypedBatch typed
	Batches    proto.Range
	Chart      formulaChart
	Breakdown  formulaset.Breakdown
	// Fit has the lines that say where the memory goes.
	Fit []string
	// Loading says how the model must be loaded. It is nil except for built-in workloads.
	Loading *answer.Loading
	Curl    string
	Checks  []api.BoundaryEntry
	// Job is the address of Home's answer for the chart's longest length.
	Job string
	// Missing is about all groups.
	Missing   []proto.MissingFormula
	Uncovered uncovered
	// Warnings say why the shown formulas may be too low.
	Warnings []string
	// AwaitsSuccessor says that a sweep or a fit is going to replace them.
	AwaitsSuccessor bool
	Rules           []answer.Rule // at the longest length of the chart
}

// fitted is a group with all its formulas. The embedded one is the peak that counts most of a process.
type fitted struct {
	Key, Name string
	proto.Coefficients
	all   formulaset.Set
	about subject
}

// IsTrusted reports whether the group has a cap, and jobs can rely on all its formulas.
func (f fitted) IsTrusted() bool {
	caps := f.all.Target(proto.TargetCap)
	return len(caps) > 0 && formulaset.Set(caps).Warnings().Trusted()
}

// IsPartlyTrusted reports whether jobs can rely on its cap for some sizes.
func (f fitted) IsPartlyTrusted() bool {
	return slices.ContainsFunc(f.all.Target(proto.TargetCap), formulaset.IsTrusted)
}

func (s *site) coefficients(r *http.Request, client *api.Client) (any, error) {
	all, missing, err := client.AllCoefficients(r.Context(), nil)
	if err != nil {
		return nil, err
	}
	d := coefficientsData{Groups: withAllDrivers(fittedOf(all)), Missing: missing}
	if len(d.Groups) == 0 {
		return d, nil
	}
	key := cmp.Or(r.URL.Query().Get("group"), d.Groups[0].Key)
	i := slices.IndexFunc(d.Groups, func(g fitted) bool { return g.Key == key })
	if i < 0 {
		return nil, errNoSubject
	}
	d.Chosen = &d.Groups[i]
	d.Picked = key
	if err := d.askAboutChosen(r, client); err != nil {
		return nil, err
	}
	d.Breakdown = d.Chosen.all.Breakdown()
	d.Warnings = lists.AddNew(d.Warnings, d.Breakdown.Warnings...)
	d.Loading = esmfold.LoadingOfFormula(d.Chosen.Coefficients)
	drawn := d.Chosen.all.Target(cmp.Or(d.Breakdown.Target, d.Chosen.Target))
	pinned := drawn[0]
	if d.Chosen.about.isForAllDrivers() {
		pinned.Group = anyStack(pinned.Group)
	}
	if !pinned.IsLimit() || slices.ContainsFunc(drawn, formulaset.IsTrusted) {
		d.Curl = formatCurl(r, pinned)
	}
	d.Batches = drawn[0].Domain.Batch
	for _, c := range drawn {
		d.Batches = proto.Range{min(d.Batches[0], c.Domain.Batch[0]), max(d.Batches[1], c.Domain.Batch[1])}
	}
	d.Batch, d.TypedBatch = batchField().read(r.URL.Query(), d.Batches[0])

	g := d.Chosen.Group
	filter := url.Values{"origin": {string(d.Chosen.Origin)}, "gpu": {g.GPU}, "workload": {g.Workload.Name}}
	cells, err := client.Boundaries(r.Context(), filter)
	if err != nil {
		return nil, err
	}
	own := lists.Keep(cells.Boundaries, func(b api.BoundaryEntry) bool {
		return formulaset.IsOfGroup(b.CellReport, d.Chosen.Coefficients)
	})
	d.Fit = d.Breakdown.DescribeFit(lists.Map(own, func(b api.BoundaryEntry) proto.CellReport { return b.CellReport }))
	d.Chart = drawFormulas(drawn, d.Batch, own)
	d.Checks = slices.DeleteFunc(own, func(b api.BoundaryEntry) bool { return b.Check == nil })

	job := asked{Subject: *newSubject(groupCell(d.Chosen.Coefficients)), SeqLen: d.Chart.Longest, Batch: d.Batch}
	job.Subject.Query.Set("driver", d.Chosen.about.Query.Get("driver"))
	answer, err := client.Quota(r.Context(), job.point())
	if err == nil { // without one there is nothing to set rules beside
		d.Rules = answer.Article
		d.Job = job.Address("/")
	}
	return d, nil
}

// askAboutChosen finds what a scheduler would be told with the chosen formulas. Warnings about others are left out.
func (d *coefficientsData) askAboutChosen(r *http.Request, client *api.Client) error {
	like := d.Chosen.Coefficients
	if d.Chosen.about.isForAllDrivers() {
		like.Group = anyStack(like.Group)
	}
	query := apiserver.PinQuery(like)
	query.Del("revision")
	query.Del("target")
	list, err := client.Coefficients(r.Context(), query)
	if err != nil {
		return err
	}
	d.Uncovered = describeUncovered(list.WarningList(), list.NotCoveredGPUs)
	d.Warnings = list.WarningList().Only(warning.Stale).Messages()
	for _, m := range list.Missing {
		switch m.Reason {
		case string(answer.UnknownDriver):
			if !slices.Contains(d.Uncovered.Sentences, m.Message) {
				d.Warnings = lists.AddNew(d.Warnings, m.Message)
			}
		case proto.MissingRunning, proto.MissingFitting:
			d.AwaitsSuccessor = true
		}
	}
	if d.Chosen.about.isForAllDrivers() {
		d.showMerged(list.Coefficients)
	}
	return nil
}

func groupKey(c proto.Coefficients) string {
	return url.Values{"o": {string(c.Origin)}, "w": {c.Group.Workload.Name, proto.EnvString(c.Group.Workload.Params)}, "g": {c.Group.GPU}, "d": {c.Group.Driver},
		"t": {c.Group.Torch}, "c": {strconv.Itoa(c.Group.ChunkSize)}, "e": {proto.EnvString(c.Group.Env)}, "k": {string(c.QuotaKind)}}.Encode()
}

// fittedOf lists the groups, in the order of compareSubjects.
func fittedOf(all []proto.Coefficients) (groups []fitted) {
	var names []subject
	rank := func(c proto.Coefficients) int {
		return slices.Index([]string{"allocated", "reserved", "process"}, c.Target)
	}
	for _, set := range formulaset.Split(all) {
		c := slices.MaxFunc(set, func(a, b proto.Coefficients) int { return rank(a) - rank(b) })
		groups = append(groups, fitted{Key: groupKey(c), Coefficients: c, all: set})
		about := *newSubject(groupCell(c))
		about.Query["param"] = append(about.Query["param"], "torch "+c.Group.Torch, string(c.QuotaKind)+" quotas")
		names = append(names, about)
	}
	tellApart(names)
	for i := range groups {
		groups[i].Name, groups[i].about = names[i].Name, names[i]
	}
	slices.SortStableFunc(groups, func(a, b fitted) int { return compareSubjects(a.about, b.about) })
	return groups
}

// groupCell is what all cells of a fitted group have in common.
func groupCell(c proto.Coefficients) proto.CellReport {
	g := c.Group
	return proto.CellReport{Workload: g.Workload, GPU: g.GPU, Driver: g.Driver, ChunkSize: g.ChunkSize, Env: g.Env, Origin: c.Origin}
}

// formatCurl returns the command that pulls this revision of a formula's group and target.
func formatCurl(r *http.Request, c proto.Coefficients) string {
	query := apiserver.PinQuery(c)
	command, scheme := "curl -s ", "http"
	if r.TLS != nil {
		command, scheme = command+`--cacert "$OOMFLEET_CA" `, "https"
	}
	if !tokenOf(r).Empty() {
		command += `-H "Authorization: Bearer $(cat "$OOMFLEET_TOKEN_FILE")" `
	}
	return command + jobspec.QuoteShell(scheme+"://"+r.Host+"/v1/formula?"+query.Encode())
}

func (d coefficientsData) table() [][]string {
	out := [][]string{{"group", "term", "value", "unit", "lo", "hi", "target", "seq_len_from", "seq_len_to",
		"batch_from", "batch_to", "check_runs", "check_verdict", "trusted", "revision"}}
	if d.Chosen == nil {
		return out
	}
	all := d.Chosen.all.WithTermsOfFit()
	trusted := all.ListTrusted()
	for i, c := range all {
		if c.IsLimit() && !trusted[i] { // a program may read this
			continue
		}
		lengths, batches, checked := c.Domain.SeqLen, c.Domain.Batch, cmp.Or(c.Checked, &proto.Checked{})
		for _, t := range c.Terms {
			out = append(out, []string{d.Chosen.Name, t.Name, fmt.Sprint(t.Value), t.Unit, fmt.Sprint(t.Lo), fmt.Sprint(t.Hi), c.Target,
				fmt.Sprint(lengths[0]), fmt.Sprint(lengths[1]), fmt.Sprint(batches[0]), fmt.Sprint(batches[1]),
				fmt.Sprint(checked.Runs), checked.Verdict, fmt.Sprint(trusted[i]), revisionText(c)})
		}
	}
	return out
}

// revisionText is empty for a formula that has no revision yet.
func revisionText(c proto.Coefficients) string {
	if c.Revision == 0 {
		return ""
	}
	return strconv.Itoa(c.Revision)
}
