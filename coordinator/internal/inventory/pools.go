package inventory

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/cover"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// poolKey names the GPUs that are compared with each other.
type poolKey struct {
	origin      proto.Origin
	gpu, driver string
}

func poolOf(origin proto.Origin, s proto.Stack) poolKey { return poolKey{origin, s.GPU, s.Driver} }

func poolOfRecord(r *registry.Record) poolKey {
	return poolKey{r.Key.Origin, r.Cell.GPU, r.Cell.Driver}
}

// Pools describes the fleet's GPUs as they are now, by model and driver. It never changes, and the zero value has none.
type Pools struct {
	byKey     map[poolKey]cover.Pool
	increases cover.Increases
	// survey is of the view that they describe.
	survey *jobchange.Survey
	// The verdicts rest on the cells in checked. The contexts of the GPUs in knownFromRuns rest on all their runs.
	checked       map[registry.Key]bool
	knownFromRuns map[proto.AgentID]bool
}

// Get returns the GPUs of a model and driver.
func (p Pools) Get(origin proto.Origin, model, driver string) cover.Pool {
	pool := p.byKey[poolKey{origin, model, driver}]
	pool.Increases = p.increases
	return pool
}

// Describe sums up the inventory, with the verdicts of its GPUs.
func Describe(v registry.View) Pools { return describeWith(jobchange.NewSurvey(v)) }

// Next is Describe for another view than the pools' own, which may be an older one. It judges the GPUs again only if
// their verdicts may have changed, which few results make them do.
func (p Pools) Next(v registry.View) Pools {
	if p.survey == nil {
		return Describe(v)
	}
	old := p.survey.View()
	hasSameGPUs := registry.Same(old.Inventory.GPUs, v.Inventory.GPUs)
	hasSameIncreases := old.Inventory.Increases.IsSame(v.Inventory.Increases)
	isSameFleet := hasSameGPUs && hasSameIncreases && old.Jobs.Index == v.Jobs.Index
	if isSameFleet && old.Records == v.Records && registry.Same(old.Sweeps, v.Sweeps) {
		return p
	}
	survey := p.survey.Next(v)
	if !isSameFleet {
		return describeWith(survey)
	}
	for before, after := range v.Records.Since(old.Records) {
		if p.restsOn(before) || p.restsOn(after) {
			return describeWith(survey)
		}
	}
	return p.with(survey)
}

// restsOn reports whether the description of a GPU depends on a record. That may be nil.
func (p Pools) restsOn(r *registry.Record) bool {
	showsContext := func(run registry.Run) bool { return p.knownFromRuns[run.Agent] }
	return r != nil && (p.checked[r.Key] || slices.ContainsFunc(r.Runs, showsContext))
}

// with returns the same GPUs, whose jobs are held against the results of another view.
func (p Pools) with(survey *jobchange.Survey) Pools {
	p.survey = survey
	p.byKey = maps.Clone(p.byKey)
	for key, pool := range p.byKey {
		pool.Groups = lists.Map(pool.Groups, func(g cover.Group) cover.Group {
			if old, isKnown := g.Installed.(*installedJobs); isKnown {
				g.Installed = &installedJobs{survey: survey, gpu: old.gpu}
			}
			return g
		})
		p.byKey[key] = pool
	}
	return p
}

func describeWith(survey *jobchange.Survey) Pools {
	v := survey.View()
	pools := Pools{
		byKey:         map[poolKey]cover.Pool{},
		increases:     cover.SortIncreases(v.Inventory.Increases),
		survey:        survey,
		checked:       listCheckedCells(v),
		knownFromRuns: map[proto.AgentID]bool{},
	}
	verdicts := Judge(v)
	contextsInRuns := sync.OnceValue(func() map[proto.AgentID]cover.Reading { return findContextsInRuns(v) })
	installed := sharedJobs{survey: survey, byText: map[string]*installedJobs{}}
	builders := map[poolKey]*poolBuilder{}
	for _, id := range slices.Sorted(maps.Keys(verdicts)) {
		stored := verdicts[id].gpu
		gpu := verdicts[id].describe()
		if !gpu.Context.Known() && !stored.Online {
			gpu.Context = contextsInRuns()[id]
			pools.knownFromRuns[id] = true
		}
		gpu.Installed = installed.of(stored)
		key := poolOf(stored.Origin, stored.Stack)
		if builders[key] == nil {
			builders[key] = &poolBuilder{groupOf: map[cover.GPU]int{}}
		}
		builders[key].add(gpu, stored.Sighting)
	}
	for key, builder := range builders {
		pools.byKey[key] = builder.pool
	}
	return pools
}

// listCheckedCells returns the only records that Judge reads.
func listCheckedCells(v registry.View) map[registry.Key]bool {
	checked := map[registry.Key]bool{}
	for _, gpu := range v.Inventory.GPUs {
		for _, c := range cmp.Or(gpu.Readings(), &registry.GPUCheck{}).Cells {
			checked[registry.Key{Origin: gpu.Origin, Cell: c.ID}] = true
		}
	}
	return checked
}

// sharedJobs gives GPUs whose agents have the same jobs one description of them, so that they stay in one group.
type sharedJobs struct {
	survey *jobchange.Survey
	byText map[string]*installedJobs
}

func (s sharedJobs) of(gpu *registry.GPU) cover.Installed {
	jobs := s.survey.View().Jobs
	if jobs.Index == 0 {
		return nil
	}
	agent := jobs.Agents[gpu.ID]
	text := fmt.Sprintf("%q %q", gpu.Origin, gpu.Stack)
	if agent != nil {
		text += fmt.Sprintf("%q %#v %q %q", agent.Commands, agent.States, agent.Versions, agent.Copies)
	}
	if s.byText[text] == nil {
		s.byText[text] = &installedJobs{survey: s.survey, gpu: gpu}
	}
	return s.byText[text]
}

// poolBuilder puts the GPUs that are alike into one group.
type poolBuilder struct {
	pool    cover.Pool
	groupOf map[cover.GPU]int
}

func (b *poolBuilder) add(gpu cover.GPU, s registry.Sighting) {
	at, exists := b.groupOf[gpu]
	if !exists {
		at = len(b.pool.Groups)
		b.groupOf[gpu] = at
		b.pool.Groups = append(b.pool.Groups, cover.Group{GPU: gpu})
	}
	b.pool.Groups[at].Members = append(b.pool.Groups[at].Members, memberOf(s.ID, s.Host, s.Card))
	if !slices.Contains(b.pool.FormerTorches, s.From.Torch) {
		b.pool.FormerTorches = append(b.pool.FormerTorches, s.From.Torch)
	}
}

// describe returns what results are held against on the GPU.
func (m *Verdict) describe() cover.GPU {
	gpu := cover.GPU{
		Driver:   m.gpu.Stack.Driver,
		Torch:    m.gpu.Stack.Torch,
		Context:  cover.ReadingOf(m.gpu.Baseline.Context),
		Total:    cover.ReadingOf(m.gpu.Card.Total),
		Usable:   cover.ReadingOf(m.gpu.Baseline.Usable),
		Stale:    m.gpu.Stale,
		SetAside: m.SetAside,
		Replaced: m.Replaced && len(m.findings) > 0,
	}
	for _, f := range m.findings {
		f.addTo(&gpu.Differences)
	}
	gpu.Differences.Boundary = cmp.Or(gpu.Differences.Boundary, m.unsettledBoundary())
	return gpu
}

// unsettledBoundary returns a difference inside the allocator that no finding against the other GPUs shows, and that
// answers do not allow for either: one from a check that is outdated, or growth that has yet to be stored.
func (m *Verdict) unsettledBoundary() (difference proto.Bytes) {
	if m.readings == nil && m.gpu.Differed.Reading == proto.ReadingBoundary {
		return m.gpu.Differed.Bytes
	}
	if m.poolIsChecking {
		for _, f := range m.grown {
			difference = max(difference, f.Bytes)
		}
	}
	return difference
}

func (f finding) addTo(differences *cover.Differences) {
	switch f.Reading {
	case proto.ReadingUsable:
		differences.Usable = f.Bytes
	case proto.ReadingOccupied:
		differences.Occupied = f.Bytes
	case proto.ReadingContext:
		if f.inBaseline {
			differences.Baseline = f.Bytes
		} else {
			differences.Context = f.Bytes
		}
	case proto.ReadingBoundary:
		if !f.certified { // what all GPUs need beyond the certified boundary is stored as an increase
			differences.Boundary = f.Bytes
		}
	}
}

// FindSetAside returns the GPUs of the agents that are listed as set aside.
func FindSetAside(agents []proto.AgentInfo) (gaps cover.Gaps) {
	for _, a := range agents {
		if a.Check == nil || !a.Check.SetAside {
			continue
		}
		gpu := cover.GPU{SetAside: true}
		for _, difference := range a.Check.Differences {
			finding{GPUDifference: difference}.addTo(&gpu.Differences)
		}
		group := cover.Group{GPU: gpu, Members: []cover.Member{memberOf(a.ID, a.Host, a.Card)}}
		gaps = append(gaps, cover.Gap{Group: group, Reason: proto.UncoveredDiffers})
	}
	return gaps
}

func memberOf(id proto.AgentID, host string, card proto.Card) cover.Member {
	return cover.Member{Agent: id, Host: cmp.Or(host, string(id)), UUID: card.UUID}
}

// findContextsInRuns returns the context that each GPU showed in its newest run under its present stack. It is all that
// is known of a GPU that has been offline since before release 0.7.0.
func findContextsInRuns(v registry.View) map[proto.AgentID]cover.Reading {
	contexts := map[proto.AgentID]cover.Reading{}
	newest := map[proto.AgentID]uint64{}
	for _, record := range v.Records.All() {
		for i := range record.Runs {
			run := &record.Runs[i]
			gpu := v.Inventory.GPUs[run.Agent]
			if gpu == nil || gpu.Stack != run.Stack || run.Index < newest[run.Agent] {
				continue
			}
			if context := cover.ContextOf(record.Cell, run.Meters); context.Known() {
				contexts[run.Agent] = context
				newest[run.Agent] = run.Index
			}
		}
	}
	return contexts
}

// contextOf returns the baseline context of the GPU at the time of a run as it is stored: 0 if it is not known.
func contextOf(cell proto.Cell, m proto.Meters) proto.Bytes { return cover.ContextOf(cell, m).Bytes() }
