package plan

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// A fit waits until its memory model is built from all recordings of its own sweep, so the order in which results
// arrive does not change the formulas. It does not wait for the recordings of other sweeps. While those are being made,
// it gets a model from the ones that there are.

// earlyBuild is such a model, which a sweep's fit waits for.
type earlyBuild struct {
	family *family
	build  *Build
	sweep  proto.MatrixID
}

// listFamilies returns those whose memory models a group's fit may use.
func (p *Planner) listFamilies(g *group) (families []*family) {
	for _, key := range slices.Concat(g.families[:], g.named[:]) {
		if f := p.families[key]; f != nil {
			families = lists.AddNew(families, f)
		}
	}
	return families
}

// hasOwnCellsLeft reports whether the sweep that a group is fitted for has unfinished cells in one of some families.
// Those have other allocator settings.
func (p *Planner) hasOwnCellsLeft(g *group, families []*family) bool {
	cells := p.waiting.sweeps[g.newest]
	return cells != nil && slices.ContainsFunc(families, func(f *family) bool { return cells.families[f] > 0 })
}

// waitsForModel reports whether one of a group's memory models is about to change, so that its fit has to wait.
func (p *Planner) waitsForModel(g *group) bool {
	families := p.listFamilies(g)
	hasOwnCellsLeft := p.hasOwnCellsLeft(g, families)

	return slices.ContainsFunc(families, func(f *family) bool {
		if f.build != nil || f.awaitsChecks() || p.buildsEarly(f) {
			return true
		}
		return hasOwnCellsLeft && (f.waitsForEstimate() || f.awaitsGuests())
	})
}

func (p *Planner) buildsEarly(f *family) bool {
	return slices.ContainsFunc(p.early, func(early earlyBuild) bool { return early.family == f })
}

// planEarlyBuilds finds the models that the due fits need before other sweeps have made all their recordings.
func (p *Planner) planEarlyBuilds() {
	p.early = nil
	for g := range p.fits.due.all {
		families := p.listFamilies(g)
		if g.fit.Inputs == "" || p.hasOwnCellsLeft(g, families) {
			continue
		}
		for _, f := range families {
			if build := f.buildFor(g); build != nil && !p.buildsEarly(f) {
				p.early = append(p.early, earlyBuild{f, build, g.newest})
			}
		}
	}
}

// buildFor returns a build from all recordings so far, if the family's model lacks one of a group's and would otherwise
// get it only when the other sweeps' cells are recorded. An exact model needs no further recordings.
func (f *family) buildFor(g *group) *Build {
	awaitsOthers := f.open.len() > 0 || f.awaitsGuests()
	isBusy := f.build != nil || f.awaitsChecks()
	if !f.estimated || !awaitsOthers || isBusy {
		return nil
	}
	inputs := f.estimateInputs()
	if !f.keepsModel() || len(inputs) < fewestCells || f.program.MadeFrom(digestsOf(inputs)) {
		return nil
	}

	// If the recordings are too many for one model, each further one changes which are chosen. So only their age tells.
	takesAll := len(inputs) == f.recorded.len()
	isLacking := func(rec *registry.Record) bool {
		pt := f.points[[2]int{rec.Cell.SeqLen, rec.Cell.Batch}]
		switch {
		case pt == nil || pt.donor == nil:
			return false
		case f.program == nil:
			return true
		case takesAll:
			return !slices.Contains(f.program.Inputs, pt.donor.traits.trace.Digest)
		}
		return pt.donor.traits.index > f.program.Index
	}
	if !slices.ContainsFunc(g.fit.Records, isLacking) && !slices.ContainsFunc(g.fit.Checks, isLacking) {
		return nil
	}
	return f.newBuild(inputs, true)
}

// awaitsChecks reports whether a check run, or a cell that is measured again, is about to give the family a recording.
func (f *family) awaitsChecks() bool {
	for other := range f.guestsFrom {
		if other.checking > 0 {
			return true
		}
	}
	return f.checking > 0
}

// eachDueBuild gives the builds of all families, the early ones last.
func (p *Planner) eachDueBuild(yield func(Build) bool) {
	for f := range p.building.all {
		if !yield(*f.build) {
			return
		}
	}
	for _, early := range p.early {
		if !yield(*early.build) {
			return
		}
	}
}
