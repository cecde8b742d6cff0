package evidence

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/cover"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// scopeOf returns the results behind a formula, with the GPUs of its model and driver.
func (f *Fleet) scopeOf(c proto.Coefficients) scope {
	g := c.Group
	s := scope{
		source:  f,
		subject: answer.Subject{Workload: g.Workload.Name, Params: g.Workload.Params, GPU: g.GPU, Driver: g.Driver},
		gpus:    f.describeGPUs().Get(c.Origin, g.GPU, g.Driver).ForTorch(g.Torch),
	}
	workload, variant := keysOf(c.Origin, g)
	x := f.lockIndex()
	defer x.mu.Unlock()
	if k := x.subjects[workload][variant]; k != nil {
		s.cells = k.cells.seal()
		s.facts = s.cells.summary()
	}
	return s
}

// formulaContext is what a job holds outside the allocator on the GPUs as they are now.
type formulaContext struct {
	// bytes includes the raise.
	bytes proto.Bytes
	raise raise
	// mayFall says that every recording has a baseline, so that a formula may be lowered to bytes.
	mayFall bool
	part    cover.Part
}

// findContext reads the recordings of one torch, or all if it has none. As for a quota, any allocator settings count.
func (f *Fleet) findContext(s scope, torch string) formulaContext {
	return remember(&f.Data, memoKey{"context", s.cells, s.subject.Driver, torch}, func() formulaContext {
		all := slices.Collect(s.cells.in(everywhere()))
		records := lists.Keep(all, func(r *registry.Record) bool {
			return r.Recording() != nil && r.Group().Torch == torch
		})
		if len(records) == 0 {
			records = all
		}
		job := s.job(torch)
		bytes := mostOutside(s.gpus, job, slices.Values(records))
		return formulaContext{
			bytes:   bytes,
			raise:   findRaise(s.gpus, job, s.recordsBehind(records), proto.QuotaAllocator),
			mayFall: bytes > 0 && !slices.ContainsFunc(records, lacksBaseline),
			part:    s.gpus.NewPart(job, slices.Values(records)),
		}
	})
}

func lacksBaseline(r *registry.Record) bool {
	return r.Recording() != nil && r.Recording().Meters.BaselineContext == 0
}

// Formulas returns a group's stored formulas as they are served: they hold on today's GPUs, and for every run so far.
func (f *Fleet) Formulas(stored *registry.CoefficientSet) formulaset.Set {
	return f.raiseToRuns(stored.Key, f.raiseToGPUs(stored))
}

// raiseToGPUs returns a group's stored formulas, raised as its quotas are until they hold on the GPUs as they are now.
func (f *Fleet) raiseToGPUs(stored *registry.CoefficientSet) formulaset.Set {
	set := formulaset.Set(stored.Items())
	group := set[0].Group
	s := f.scopeOf(set[0])
	if s.gpus.IsZero() {
		return set
	}
	context := f.findContext(s, group.Torch)
	increases := s.findIncreases(set[0].Origin, lowest(s.facts.oldest, stored.LastFitted()))
	set = slices.Clone(set)
	for i, c := range set {
		if !c.IsLimit() {
			continue
		}
		job := s.job(group.Torch)
		job.InsideIncrease = increases.Inside(c.Bytes(c.Domain.SeqLen[1], c.Domain.Batch[1]))
		set[i] = context.fit(c, s.gpus.RaiseInside(job))
	}
	return set
}

// fit returns a cap or reserve with today's context, and with more inside the allocator.
func (context formulaContext) fit(c proto.Coefficients, inside proto.Bytes) proto.Coefficients {
	added := context.raise
	added.inside = inside
	added.outside = 0
	at := slices.IndexFunc(c.Terms, func(t proto.Term) bool { return t.Name == "context" })
	if at >= 0 && c.Target == proto.TargetReserve {
		c.Terms = slices.Clone(c.Terms)
		c.Terms[at] = context.update(c.Terms[at])
		added.outside = context.raise.outside.RoundUp(proto.DefaultStep)
	}
	c = formulaset.Add(c, "slack", float64(inside))
	c.Notes = lists.AddNew(c.Notes, added.describe(c.Group.Driver))
	return c
}

// update returns a reserve's context term for the GPUs as they are now. It is set and not added to, because the fit may
// have seen other recordings than there are now. A change within the tolerance is noise and makes no new revision,
// unless a GPU needs more than the recordings.
func (context formulaContext) update(term proto.Term) proto.Term {
	today := (context.bytes + sizing.OutsidePyTorch.Fixed()).RoundUp(proto.DefaultStep)
	more := today - proto.Bytes(term.Value)
	gpuNeedsMore := context.raise.outside > 0
	rises := more > registry.Tolerance || (more > 0 && gpuNeedsMore)
	falls := more < -registry.Tolerance && context.mayFall
	if rises || falls {
		term.Value = float64(today)
		term.Lo = term.Value
		term.Hi = term.Value
	}
	return term
}
