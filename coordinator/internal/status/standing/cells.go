package standing

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// state is how a cell stands for the request that needs it. Of two twins, the higher state counts.
type state int

const (
	// due means that nobody has tried it since the last change.
	due state = iota
	// cancelled and failed mean that it was tried. It runs again after the next change, or if the operator insists.
	cancelled
	failed
	running
	done
)

// table has the records of one version of a job, on one GPU model and driver.
type table struct {
	records []*registry.Record
	twins   map[place][]*registry.Record
	// ranUnder has the versions of torch under which its cells without a named one ran.
	// named has those that cells name.
	ranUnder, named []string
	// namedResults has those among the named ones that have a result.
	namedResults []string
	// hasMixed says that one of its cells was recorded under one version and tested under another.
	hasMixed bool
}

type tableKey struct {
	pool
	version
}

func (j *jobJudge) sortRecords() {
	j.tables = map[tableKey]*table{}
	j.isExpected = map[place]bool{}
	var last proto.Workload
	var lastVersion version
	for _, r := range j.records {
		if r.Recheck != nil || len(r.Sweeps) == 0 {
			continue
		}
		if !r.Cell.Workload.Equal(last) { // a digest for each cell would take most of the time
			last = r.Cell.Workload
			lastVersion = versionOf(last)
		}
		key := tableKey{pool{r.Cell.GPU, r.Cell.Driver}, lastVersion}
		if j.tables[key] == nil {
			j.tables[key] = &table{twins: map[place][]*registry.Record{}}
		}
		j.tables[key].add(r)
		if jobchange.HasResult(r) || wasGivenUp(r) {
			j.isExpected[placeOf(r.Cell)] = true
		}
	}
}

func (t *table) add(r *registry.Record) {
	t.records = append(t.records, r)
	t.twins[placeOf(r.Cell)] = append(t.twins[placeOf(r.Cell)], r)
	if r.Cell.Torch != "" {
		t.named = lists.AddNew(t.named, r.Cell.Torch)
		if jobchange.HasResult(r) {
			t.namedResults = lists.AddNew(t.namedResults, r.Cell.Torch)
		}
	} else if torch := findTorch(r); torch != "" {
		t.ranUnder = lists.AddNew(t.ranUnder, torch)
		t.hasMixed = t.hasMixed || isMixed(r)
	}
}

// findTorch returns the version under which a cell has run or crashed, or "".
func findTorch(record *registry.Record) string {
	r := record.InForce()
	if torch := r.Group().Torch; torch != "" || len(r.Runs) == 0 {
		return torch
	}
	return r.Runs[len(r.Runs)-1].Stack.Torch
}

// isMixed reports whether a cell was recorded under one torch, and its boundary was tested under another.
func isMixed(r *registry.Record) bool {
	runs := r.InForce().Runs
	hasOtherTorch := func(run registry.Run) bool { return run.Stack.Torch != runs[0].Stack.Torch }
	return slices.ContainsFunc(runs, hasOtherTorch) && facts.Read(r).Traits.IsMixed() // reading all would take long
}

func (t *table) ranUnderOther(torch string) bool {
	return t.hasMixed || slices.ContainsFunc(t.ranUnder, func(other string) bool { return other != torch })
}

// hasResultsBesides is ranUnderOther with the cells that name their torch.
func (t *table) hasResultsBesides(torch string) bool {
	isOther := func(version string) bool { return version != torch }
	return t.ranUnderOther(torch) || slices.ContainsFunc(t.namedResults, isOther)
}

// tableOf returns the records for some hosts. It is empty if they have none.
func (j *jobJudge) tableOf(h *hosts) *table {
	if t := j.tables[tableKey{poolOf(h.stack), versionOf(h.Workload)}]; t != nil {
		return t
	}
	return &table{}
}

// followsTorch reports whether the answers for some hosts depend on their agents' torch. A command may have its own.
func (j *jobJudge) followsTorch(h *hosts) bool {
	group := j.records[0].Group()
	group.Workload = h.Workload
	group.GPU = h.stack.GPU
	group.Driver = h.stack.Driver
	results := j.answers.TableOf(j.origin, group)
	if results.Summary.Torch() == "" {
		return h.stack.Torch != "" && h.Workload.UsesAgentsTorch()
	}
	return j.answers.Fleet.Open(results, facts.Settings{}).Describe(h.stack.Torch).Torch != ""
}

// needsNamedTorch reports whether new cells for some hosts must name their torch, to be kept apart from those of
// another version.
func (j *jobJudge) needsNamedTorch(h *hosts) bool {
	t := j.tableOf(h)
	hasOtherTorch := func(a proto.AgentInfo) bool {
		return a.Origin == j.origin && poolOf(a.Stack) == poolOf(h.stack) && a.Stack.Torch != h.stack.Torch
	}
	// A cell that names no torch goes to any agent that is not set aside.
	wouldTakeThem := func(a proto.AgentInfo) bool {
		isSetAside := a.Check != nil && a.Check.SetAside
		return hasOtherTorch(a) && (!isSetAside || len(t.ranUnder) == 0)
	}
	wouldMix := slices.ContainsFunc(j.Agents, wouldTakeThem)
	return wouldMix || t.hasResultsBesides(h.stack.Torch) || slices.Contains(t.named, h.stack.Torch)
}

// gap is what some hosts lack of a wish.
type gap struct {
	*hosts
	// lacking are the cells that are not done. ready are those that are, and that a sweep of the others would have too,
	// so that its check runs and its rollout's report cover the whole matrix.
	lacking []lackingCell
	ready   []proto.Cell
	// failing are the cells that have no result anywhere. No answer lacks them, but a repair may have mended them too.
	failing []proto.Cell
	// namesTorch says that the cells do, and replacesVersion that another version of the job has results there.
	namesTorch, replacesVersion bool
	// copyState is done, unless their copy of the job is not known to behave like a version. Its cells wait until it
	// has become one.
	copyState state
	// holdsUpOthers says that other matrices' answers for this version are not trusted until these cells have run.
	holdsUpOthers bool
}

type lackingCell struct {
	proto.Cell
	state state
	// runsForOthers says that it is running, but in no sweep of this matrix.
	runsForOthers bool
}

// findGap holds a request's cells against the records for some hosts.
func (j *jobJudge) findGap(r *request, cells []proto.Cell, h *hosts) gap {
	t := j.tableOf(h)
	followsTorch := j.followsTorch(h)
	g := gap{hosts: h, namesTorch: followsTorch && j.needsNamedTorch(h), copyState: done}
	for key := range j.tables {
		isOtherVersion := key.pool == poolOf(h.stack) && key.version != versionOf(h.Workload)
		g.replacesVersion = g.replacesVersion || (isOtherVersion && len(t.records) == 0)
	}
	for _, c := range r.keepAllowed(cells, j.describeAgent(h)) {
		best := due
		var record *registry.Record
		for _, twin := range t.twins[placeOf(c)] {
			if s := j.findState(r, twin); s >= best && (!followsTorch || t.isResultFor(twin, h.stack)) {
				best = s
				record = twin
			}
		}
		cell := lackingCell{Cell: g.place(c), state: best}
		cell.runsForOthers = best == running && record.Cell.Torch == cell.Torch && hasMissed(j.View, r.name, record)
		g.add(cell, record, j.isExpected[placeOf(c)])
	}
	return g
}

// describeAgent returns one of some hosts' agents, with its commands even if it is offline.
func (j *judge) describeAgent(h *hosts) proto.AgentInfo {
	agent := proto.AgentInfo{Origin: h.agents[0].Origin, Stack: h.agents[0].Stack}
	if entry := j.entryOf(h.agents[0]); entry != nil {
		agent.Commands = entry.Commands
	}
	return agent
}

// speaksFor reports whether a record is one of a stack's torch. A cell that was only predicted goes by the others.
func (t *table) speaksFor(r *registry.Record, stack proto.Stack) bool {
	torch := findTorch(r)
	switch {
	case r.Cell.Torch != "":
		return r.Cell.RunsOn(stack)
	case torch != "":
		return torch == stack.Torch
	}
	return r.Settled == nil || !t.ranUnderOther(stack.Torch)
}

// isResultFor is speaksFor without the cells whose results the answers do not count for a torch: the mixed ones, and
// those that name none and were only predicted, once the table has results of another.
func (t *table) isResultFor(r *registry.Record, stack proto.Stack) bool {
	isOnlyPredicted := r.Cell.Torch == "" && findTorch(r) == "" && jobchange.HasResult(r)
	isOfUnknownTorch := isOnlyPredicted && t.hasResultsBesides(stack.Torch)
	return t.speaksFor(r, stack) && !isMixed(r) && !isOfUnknownTorch
}

// place returns a cell's twin for the gap's hosts.
func (g *gap) place(c proto.Cell) proto.Cell {
	c.Workload = g.Workload
	c.GPU = g.stack.GPU
	c.Driver = g.stack.Driver
	c.Torch = ""
	c.CUDA = ""
	if g.namesTorch {
		c.Torch = g.stack.Torch
		c.CUDA = g.stack.CUDA
	}
	return c
}

// add files a cell. record is the twin that has its state, or nil.
func (g *gap) add(c lackingCell, record *registry.Record, isExpected bool) {
	switch {
	case c.state == failed && !isExpected:
		g.failing = append(g.failing, c.Cell)
	case c.state != done:
		g.lacking = append(g.lacking, c)
	case record.State() != proto.CellFailed:
		// A new sweep would run a failed cell again. It does run one whose twin differs in naming its torch.
		g.ready = append(g.ready, c.Cell)
	}
}

// findState says how a record stands for a request. One that other sweeps have measured is due if the request asks for
// more, such as test runs.
func (j *jobJudge) findState(r *request, record *registry.Record) state {
	isEnough := slices.ContainsFunc(record.Sweeps, func(id proto.MatrixID) bool {
		sweep := j.View.Sweeps[id]
		asksAsMuch := AsksForAnswers(sweep) && registry.AsksAsMuch(sweep.Search, r.newest().Search)
		return j.requests.bySweep[id] == r || asksAsMuch
	})
	last := j.View.Sweeps[record.Sweeps[len(record.Sweeps)-1]]
	inForce := record.InForce()
	switch {
	case inForce.FilledCard() != nil:
		return done
	case inForce.State() == proto.CellFailed && record.Settled == nil:
		return running
	case inForce.State() == proto.CellFailed:
		return failed
	case isEnough && inForce.Settled != nil && inForce.State() != proto.CellCancelled:
		return done
	case isEnough && (record.Settled == nil || record.IsStranded()):
		return running
	case last.Cancelled && last.Name == r.name && !last.IsByHand():
		return cancelled
	}
	return due
}

// noteChangedCopy adds to a lag's gaps what is known of some hosts' copy of the job.
func (j *jobJudge) noteChangedCopy(gaps []gap, h *hosts, r *request, cells []proto.Cell) []gap {
	if h.Status == registry.JobUnreported && len(j.tables) < 2 {
		return gaps
	}
	a := h.agents[0]
	gpu := registry.GPU{Sighting: registry.Sighting{ID: a.ID, Origin: a.Origin, Stack: a.Stack}}
	d := j.survey().Find(&gpu, h.InstalledJob)
	isChanged := h.Status == registry.JobChanged || len(d.Unchecked) > 0
	at := slices.IndexFunc(gaps, func(g gap) bool { return g.hosts == h })
	isHeldUpByCrash := at < 0 && len(d.Crashed) > 0 && !coversAll(d, cells)
	if at < 0 && !isChanged && !isHeldUpByCrash {
		return gaps
	}
	if at < 0 {
		at = len(gaps)
		gaps = append(gaps, gap{hosts: h, copyState: done})
	}
	g := &gaps[at]
	isOwnUnswept := func(u jobchange.Unswept) bool { return u.Sweep.Name == r.name }
	isOwnCrash := func(crashed *registry.Record) bool { return slices.Contains(j.requestsOf(crashed), r) }
	g.holdsUpOthers = slices.ContainsFunc(d.Unswept, isOwnUnswept) || slices.ContainsFunc(d.Crashed, isOwnCrash)
	switch {
	case isChanged && d.LastCheck(j.View).IsRunning():
		g.copyState = running
	case isChanged:
		g.copyState = due
	case isHeldUpByCrash: // in another matrix, which may have been dismissed
		g.copyState = failed
	}
	return gaps
}

// coversAll reports whether the answers at some cells' sizes, and between them, hold for a deployment's copy.
func coversAll(d jobchange.Deployment, cells []proto.Cell) bool {
	for _, alike := range lists.Group(cells, func(c proto.Cell) settings { return placeOf(c).settings }) {
		sizes := formulaset.Sizes(lists.Map(alike, func(c proto.Cell) proto.Domain { return placeOf(c).Domain() }))
		question := jobchange.Question{ChunkSize: alike[0].ChunkSize, Env: alike[0].ProgramEnv(), Sizes: sizes.Span()}
		if !d.Covers(question) {
			return false
		}
	}
	return true
}
