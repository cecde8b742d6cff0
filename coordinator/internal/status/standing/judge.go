package standing

import (
	"maps"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// judge makes one plan. It keeps what the jobs have in common.
type judge struct {
	Fleet
	requests *requests
	answers  *recommend.Source
	survey   func() *jobchange.Survey
	entries  map[proto.AgentID]*registry.AgentJobs
	hosts    map[proto.JobID][]*hosts
	setups   map[proto.Pool]registry.Setups
}

func newJudge(f Fleet, all *requests) *judge {
	answers := f.Index.Open(f.View)
	answers.Now = f.View.AppliedTime
	answers.Agents = func() []proto.AgentInfo { return f.Agents }
	answers.Stop = f.Stop
	return &judge{
		Fleet:    f,
		requests: all,
		answers:  answers,
		survey:   sync.OnceValue(func() *jobchange.Survey { return jobchange.NewSurvey(f.View) }),
		entries:  map[proto.AgentID]*registry.AgentJobs{},
		hosts:    map[proto.JobID][]*hosts{},
		setups:   map[proto.Pool]registry.Setups{},
	}
}

func (j *judge) isStopped() bool { return j.Stop != nil && j.Stop() }

func (j *judge) setupsOn(origin proto.Origin, on proto.Stack) registry.Setups {
	key := on.Pool(origin)
	if _, isKnown := j.setups[key]; !isKnown {
		j.setups[key] = SetupsOn(j.View, origin, on)
	}
	return j.setups[key]
}

// wish is what one request asks of one job, and how that stands.
type wish struct {
	*request
	// job is any version of it.
	job proto.Workload
	// models are the GPU models that it has cells on.
	models []string
	// lags has an entry for each GPU model on which its answers are behind.
	lags []*lag
	// vouched are the gaps on the other models. The runs of other sweeps vouch for their sizes.
	vouched []gap
	cover   driverCover
	prospects
}

// prospects are what a standing needs to know of a wish that is not behind.
type prospects struct {
	// hasResult says that one of its cells has, and hasHosts that some GPU of its target can run the job.
	hasResult, hasHosts bool
	awaitsFirstResult   bool
	// fitsCard says that one of its cells with a result does not fill the card of some GPU model.
	fitsCard bool
	// failed counts the cells of its newest sweep that have failed.
	failed int
	// lastingDoubts are the warnings of its answers on the GPU models where the job is at rest. On the others, they may
	// pass by themselves.
	lastingDoubts    warning.List
	hasPassingDoubts bool
	// awaited names the other matrices whose runs have to end before they can.
	awaited []string
	// refusals are those of the lasting doubts that hold at one of its own sizes.
	refusals warning.List
	// isOutdated says that its job has changed since, and that there was no time to judge it again.
	isOutdated bool
}

func (w *wish) isFor(model string) bool {
	return slices.Contains(w.models, model) || w.request.isFor(model)
}

// lag is a wish whose answers on one GPU model are out of date, or miss some of its GPUs.
type lag struct {
	model  string
	doubts warning.List
	// gaps are the hosts that lack some of the wish's cells.
	gaps []gap
	// outdated has the job's cells on this model, of all sweeps.
	outdated []outdatedCell
	// isInWork says that some cell, check run or fit of the job is unfinished on this model and its drivers.
	isInWork bool
	// hasOddGPU says that a GPU of this model differs from the others.
	hasOddGPU bool
}

// place is what a cell has in common with its twins on other GPUs, and in other versions of its job.
type place struct {
	facts.Size
	settings
	step proto.Bytes
}

// settings are what the cells of one formula share within a job.
type settings struct {
	env  string
	kind proto.QuotaKind
}

func placeOf(c proto.Cell) place {
	return place{facts.Size{SeqLen: c.SeqLen, Batch: c.Batch}, settings{facts.KeyOf(c.Env), c.QuotaKind}, c.Step}
}

// jobJudge judges the wishes for one job.
type jobJudge struct {
	*judge
	key    jobKey
	origin proto.Origin
	// records are sorted by their cells.
	records []*registry.Record
	// tables has them by GPU model, driver and version of the job.
	tables map[tableKey]*table
	// isExpected has the places that have a result somewhere, or that only lack one because they were given up.
	isExpected map[place]bool
	formulas   map[formulaKey]formula
	// work has the pools with an unfinished cell, check run or fit, and isRunning the places with such a cell.
	work      map[pool]*work
	isRunning map[place]bool
	// drivers are those that it asks about. narrowed has the judges that ask about fewer than all.
	drivers  []string
	narrowed map[string]*jobJudge
}

// judgeJob returns the wishes for a job, the oldest first.
func (j *judge) judgeJob(of *job) (wishes []*wish) {
	records := slices.SortedFunc(maps.Values(of.records), func(a, b *registry.Record) int {
		return a.Cell.Compare(b.Cell)
	})
	jj := &jobJudge{judge: j, key: of.key, origin: records[0].Key.Origin, records: records}
	jj.formulas = map[formulaKey]formula{}
	jj.drivers = []string{answer.AllDrivers}
	jj.narrowed = map[string]*jobJudge{}
	jj.sortRecords()
	jj.noteWork(of.fitting)
	all := j.listHosts(jj.origin, records[0].Cell.Workload)
	byModel := lists.Group(all, func(h *hosts) string { return h.stack.GPU })
	outdated := lists.Map(byModel, jj.listOutdated)
	asked := jj.listAskedCells()
	for _, r := range slices.SortedFunc(maps.Keys(asked), (*request).compare) {
		w := &wish{request: r, job: records[0].Cell.Workload}
		w.models = lists.Distinct(asked[r], func(c proto.Cell) string { return c.GPU })
		cells := lists.Map(lists.Group(asked[r], placeOf), func(twins []proto.Cell) proto.Cell { return twins[0] })
		for _, c := range cells {
			isExpected := jj.isExpected[placeOf(c)]
			w.hasResult = w.hasResult || isExpected
			w.awaitsFirstResult = w.awaitsFirstResult || (!isExpected && jj.isRunning[placeOf(c)])
		}
		w.failed = jj.countFailedCells(r.newest())
		for i, onModel := range byModel {
			if l := jj.judgeModel(w, cells, onModel, outdated[i]); l != nil {
				w.lags = append(w.lags, l)
			}
		}
		wishes = append(wishes, w)
	}
	return wishes
}

// countFailedCells counts those of the job in a sweep, unless they are too large for their card.
func (j *jobJudge) countFailedCells(s *registry.Sweep) int {
	return len(lists.Keep(j.records, func(r *registry.Record) bool {
		return r.State() == proto.CellFailed && r.FilledCard() == nil && slices.Contains(r.Sweeps, s.ID)
	}))
}

// listAskedCells returns the cells of each request, without those that were retracted.
func (j *jobJudge) listAskedCells() map[*request][]proto.Cell {
	asked := map[*request][]proto.Cell{}
	for _, r := range j.records {
		if r.State() == proto.CellCancelled && !wasGivenUp(r) {
			continue
		}
		for _, request := range j.requestsOf(r) {
			asked[request] = append(asked[request], r.Cell)
		}
	}
	return asked
}

// requestsOf returns those that ask for a record, the one of its newest sweep first.
func (j *judge) requestsOf(r *registry.Record) (list []*request) {
	for _, id := range slices.Backward(r.Sweeps) {
		if request := j.requests.bySweep[id]; request != nil && !j.View.Sweeps[id].HasRetracted(r.Key.Cell) {
			list = lists.AddNew(list, request)
		}
	}
	return list
}

// wasGivenUp reports whether the fleet has cancelled a cell, because no agent could run it any more.
func wasGivenUp(r *registry.Record) bool { return r.IsAbandoned() || r.IsStranded() }

// judgeModel returns how a wish lags behind on the GPUs of one model, or nil if it does not. cells has one for each of
// its places. A job that has never had a result has no answers to lose. It also adds to the wish's prospects.
func (j *jobJudge) judgeModel(w *wish, cells []proto.Cell, onModel []*hosts, outdated []outdatedCell) *lag {
	l := &lag{model: onModel[0].stack.GPU, outdated: outdated}
	onModel = lists.Keep(onModel, func(h *hosts) bool { return h.canEnforce(cells[0].QuotaKind) })
	expected := lists.Keep(cells, func(c proto.Cell) bool { return j.isExpected[placeOf(c)] })
	if !w.isFor(l.model) || len(onModel) == 0 || len(expected) == 0 {
		return nil
	}
	for _, h := range onModel {
		if g := j.findGap(w.request, cells, h); len(g.lacking) > 0 {
			l.gaps = append(l.gaps, g)
		}
	}
	pending := j.listWork(onModel)
	l.isInWork = len(pending) > 0
	l.doubts = j.listDoubts(expected, l).With(j.doubtUntestedCaps(expected, l)...)
	w.hasHosts = true
	all := j.listAllDoubts(expected, l.model).With(l.doubts...)
	w.fitsCard = w.fitsCard || len(j.groupBySettings(expected, l.model)) > 0
	if mayPass, others := findAwaited(w.request, pending, all); mayPass {
		w.hasPassingDoubts = w.hasPassingDoubts || len(all) > 0
		w.awaited = lists.AddNew(w.awaited, others...)
	} else {
		w.lastingDoubts = w.lastingDoubts.With(all...)
		w.refusals = w.refusals.With(j.findRefusals(expected, l.model, all)...)
	}
	if len(l.doubts) == 0 {
		w.vouched = append(w.vouched, l.gaps...)
		w.cover.add(driverCover{holds: listDrivers(onModel), hasOtherDoubts: len(all) > 0})
		return nil
	}
	for _, h := range onModel {
		l.gaps = j.noteChangedCopy(l.gaps, h, w.request, expected)
		l.hasOddGPU = l.hasOddGPU || slices.ContainsFunc(h.agents, differs)
	}
	w.cover.add(j.coverDespite(l, expected, onModel))
	return l
}

func differs(a proto.AgentInfo) bool { return a.Check != nil && a.Check.Verdict == proto.GPUDiffers }
