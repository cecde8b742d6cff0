package standing

import (
	"cmp"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Plan says which matrices are behind, and what would bring them back.
type Plan struct {
	// Behind is sorted by name. It leaves out the dismissed ones.
	Behind []Matrix
	// LeftToOthers names the matrices that are behind, and that Fleet.IsOthers has kept out of the plan.
	LeftToOthers []string
	// IsIncomplete says that the work was stopped before every job had been looked at once.
	IsIncomplete bool

	// hasStaleJobs says that some job has changed since it was looked at, and that there was no time to do so again.
	hasStaleJobs bool
	// index is the raft index up to which the plan knows the sweeps.
	index uint64
	// refused are the other matrices that have no trusted answer for some of their own sizes.
	refused []Matrix
	// due are the sweeps to start, and retries the same with the cells that have been tried since the last change.
	due, retries []Order
	// changed are the copies of jobs that have to become versions first.
	changed   []Copy
	dismissed map[matrixName]bool
	standings map[matrixName]health.Standing
	// reasons has those of the dismissed matrices too.
	reasons map[matrixName][]Reason
}

// Matrix is all sweeps of one name, if the answers of some are out of date, miss a GPU or are refused.
type Matrix struct {
	Origin proto.Origin
	// Newest has the name, and the last sweep that asked for answers.
	Newest  proto.MatrixRef
	Reasons []Reason
	// Setups are those that a dismissal would hold for.
	Setups registry.Setups
}

// Copy is a changed job on the GPUs of one model and driver.
type Copy struct {
	Origin proto.Origin
	// Like has the job's workload, the GPU model and the driver.
	Like proto.Cell
}

// Orders returns the sweeps to start. With again, they also have the cells that failed or were cancelled since the last
// change. Starting one may change the others, so the caller should make a new plan after each.
func (p *Plan) Orders(again bool) []Order {
	if again {
		return p.retries
	}
	return p.due
}

// Changed returns the copies of jobs that cannot be swept until they have become versions.
func (p *Plan) Changed() []Copy { return p.changed }

// Find returns a matrix that is behind or refused.
func (p *Plan) Find(origin proto.Origin, name string) (Matrix, bool) {
	for _, m := range slices.Concat(p.Behind, p.refused) {
		if m.Origin == origin && m.Newest.Name == name {
			return m, true
		}
	}
	return Matrix{}, false
}

// IsDismissed reports whether an operator has dismissed a matrix, and nothing has changed for it since.
func (p *Plan) IsDismissed(origin proto.Origin, name string) bool {
	return p.dismissed[matrixName{origin, name}]
}

// NamesBehindOn returns the matrices whose answers do not cover a GPU model under a driver.
func (p *Plan) NamesBehindOn(origin proto.Origin, gpu, driver string) (names []string) {
	isOnPool := func(r Reason) bool { return r.GPU == gpu && r.Driver == driver }
	for _, m := range p.Behind {
		if m.Origin == origin && slices.ContainsFunc(m.Reasons, isOnPool) {
			names = append(names, m.Newest.Name)
		}
	}
	return names
}

// NextOn returns the step that most helps the matrices that are behind on a GPU model under a driver, or "".
func (p *Plan) NextOn(origin proto.Origin, gpu, driver string) (next health.Next) {
	for _, m := range p.Behind {
		for _, r := range m.Reasons {
			isOnPool := m.Origin == origin && r.GPU == gpu && r.Driver == driver
			if isOnPool && (next == "" || rankStep(r.Next) < rankStep(next)) {
				next = r.Next
			}
		}
	}
	return next
}

// makePlan sums up the last judgement of each job.
func (j *judge) makePlan(jobs []*job) *Plan {
	p := &Plan{
		index:     j.View.AppliedIndex,
		dismissed: map[matrixName]bool{},
		standings: map[matrixName]health.Standing{},
		reasons:   map[matrixName][]Reason{},
	}
	byName := map[matrixName][]*wish{}
	for _, of := range jobs {
		p.IsIncomplete = p.IsIncomplete || !of.isJudged
		p.hasStaleJobs = p.hasStaleJobs || !of.isCurrent
		for _, w := range of.wishes {
			w.isOutdated = !of.isCurrent
			if j.requests.byKey[w.requestKey] == w.request { // or the judgement is from before its sweeps went
				byName[w.matrixName] = append(byName[w.matrixName], w)
			}
		}
	}
	compareNames := func(a, b matrixName) int {
		return cmp.Or(lists.CompareNatural(a.name, b.name), cmp.Compare(a.origin, b.origin))
	}
	isWanted := map[*wish]bool{}
	for _, name := range slices.SortedFunc(maps.Keys(byName), compareNames) {
		wishes := byName[name]
		p.dismissed[name] = j.isDismissed(wishes)
		reasons := listReasons(wishes)
		p.reasons[name] = reasons
		p.standings[name] = describeStanding(wishes, reasons, p.dismissed[name])
		if p.dismissed[name] {
			continue
		}
		if j.IsOthers != nil && j.IsOthers(name.origin, name.name) {
			p.leaveToOthers(name)
			continue
		}
		for _, w := range wishes {
			isWanted[w] = len(reasons) > 0 && len(w.lags) > 0
		}
		if len(reasons) > 0 {
			p.Behind = append(p.Behind, j.describeMatrix(wishes, reasons))
		} else if refusals := listRefusals(wishes); len(refusals) > 0 {
			p.refused = append(p.refused, j.describeMatrix(wishes, refusals))
		}
	}
	p.due = j.listOrders(jobs, isWanted, due)
	p.retries = j.listOrders(jobs, isWanted, failed)
	p.changed = listChangedCopies(jobs, isWanted)
	return p
}

// describeMatrix takes all wishes of one name.
func (j *judge) describeMatrix(wishes []*wish, reasons []Reason) Matrix {
	newest := proto.MatrixRef{Name: wishes[0].name, ID: slices.MaxFunc(listSweeps(wishes), compareIndexes).ID}
	return Matrix{wishes[0].origin, newest, reasons, j.listSetups(wishes)}
}

func (p *Plan) leaveToOthers(name matrixName) {
	if len(p.reasons[name]) > 0 {
		p.LeftToOthers = lists.AddNew(p.LeftToOthers, name.name)
	}
}

func compareIndexes(a, b *registry.Sweep) int { return cmp.Compare(a.Index, b.Index) }

func listSweeps(wishes []*wish) (sweeps []*registry.Sweep) {
	for _, same := range lists.Group(wishes, func(w *wish) *request { return w.request }) {
		sweeps = append(sweeps, same[0].sweeps...)
	}
	return sweeps
}

func listChangedCopies(jobs []*job, isWanted map[*wish]bool) (copies []Copy) {
	isListed := map[*hosts]bool{}
	for _, of := range jobs {
		for _, w := range lists.Keep(of.wishes, func(w *wish) bool { return isWanted[w] }) {
			for _, g := range w.listGaps() {
				if g.copyState != due || !g.takeCells() || isListed[g.hosts] {
					continue
				}
				isListed[g.hosts] = true
				like := proto.Cell{Workload: g.Workload, GPU: g.stack.GPU, Driver: g.stack.Driver}
				copies = append(copies, Copy{w.origin, like})
			}
		}
	}
	return copies
}

func (w *wish) listGaps() (gaps []gap) {
	for _, l := range w.lags {
		gaps = append(gaps, l.gaps...)
	}
	return gaps
}
