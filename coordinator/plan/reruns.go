package plan

import "github.com/oomfleet/oomfleet/storage/registry"

// While a job is measured again, its new recordings lie beside old ones that still answer for their cells. If the job
// has changed, no memory model explains both, so check runs would get caps that are far off. Those would count against
// every later model. So a fit that may order check runs waits until the old recordings are gone.

// reruns are the cells that are measured again, among the cohorts that share their recordings and memory models.
type reruns struct {
	cohorts []*cohort
	// replaced counts their old recordings by the version of torch.
	replaced multiset[string]
}

// shareReruns gives a new cohort the reruns of its family.
func (f *Groups) shareReruns(c *cohort, family registry.FamilyKey) {
	if f.reruns[family] == nil {
		f.reruns[family] = &reruns{}
	}
	c.reruns = f.reruns[family]
	c.reruns.cohorts = append(c.reruns.cohorts, c)
}

// seeRerun takes a record that has changed. before is nil for a new one.
func (f *Groups) seeRerun(r *reruns, before, rec *registry.Record) {
	torches := len(r.replaced)
	r.count(before, -1)
	r.count(rec, 1)
	if len(r.replaced) == torches {
		return
	}
	for _, c := range r.cohorts {
		f.changed.add(c)
	}
}

// count adds a record, or takes it out. by is 1 or -1.
func (r *reruns) count(rec *registry.Record, by int) {
	// A measurement that a sweep has reopened has replaced the earlier one already.
	if rec == nil || rec.InForce() == rec || rec.RunsBefore > 0 {
		return
	}
	if old := rec.InForce().Recording(); old != nil {
		r.replaced.add(old.Stack.Torch, by)
	}
}

// awaitsReruns reports whether the group's formulas or check runs would rest on a result that is being replaced.
func (g *group) awaitsReruns() bool {
	return g.wouldLoseCells || (g.fit.Sweep != nil && g.cohort.reruns.replaced[g.fit.Group.Torch] > 0)
}
