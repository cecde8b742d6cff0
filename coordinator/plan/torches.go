package plan

import "slices"

// A memory model belongs to one version of torch, and is made from all recordings under that version. Most cells name
// none, so their recordings also go to the family that does, as guests. That family builds a model once the cells that
// name no version cannot keep one for it: if it has cells of its own, or if theirs have run under several versions.

// versions is what a family knows of the job's other families.
type versions struct {
	// recordedUnder counts the recordings of its own cells, by the family that names their version.
	recordedUnder multiset[*family]
	// guestsFrom counts its guests by their own family.
	guestsFrom multiset[*family]
	hasCells   bool
}

// countRecording adds a cell's recording to its own family and to that of its version, or takes it out. by is 1 or -1.
func (p *Planner) countRecording(m *memo, by int) {
	digest := m.traits.trace.Digest
	if digest == "" {
		return
	}
	cell := m.record.Cell
	cell.CUDA = m.traits.cuda
	cell.Torch = m.traits.torch
	own := m.point.family
	named := p.familyOf(m.key.Origin, cell)
	own.traces.add(digest, by)
	if m.traits.hasOwnSettings {
		own.withOwnSettings += by
	}
	own.recordedUnder.add(named, by)
	if named == own {
		return
	}
	pt := named.pointOf(cell)
	if by > 0 {
		pt.guests = append(pt.guests, m)
	} else {
		pt.guests = slices.DeleteFunc(pt.guests, func(guest *memo) bool { return guest == m })
	}
	named.traces.add(digest, by)
	named.guestsFrom.add(own, by)
	named.changed.add(pt)
	p.unarranged.add(named)
}

// arrangeFamilies arranges those that have changed, and then those that have guests from them. It returns how many
// points it has looked at.
func (p *Planner) arrangeFamilies() (examined int) {
	for len(p.unarranged) > 0 {
		for f := range p.unarranged.take() {
			examined += f.arrange(&p.undecided)
			p.building.keep(f, f.build != nil)
			for named := range f.recordedUnder {
				if named != f {
					p.unarranged.add(named)
				}
			}
		}
	}
	return examined
}

// hasOneVersion reports whether all recordings of the family's own cells were made with the same CUDA and torch.
func (f *family) hasOneVersion() bool { return len(f.recordedUnder) <= 1 }

// keepsModel reports whether the family is to have a memory model. One that is stored is kept up to date, since answers
// prefer it.
func (f *family) keepsModel() bool {
	for other := range f.guestsFrom {
		if !other.hasOneVersion() {
			return true
		}
	}
	return f.hasOneVersion() && (f.hasCells || f.stored != nil)
}

// awaitsGuests reports whether a family from which it has guests is going to make more recordings.
func (f *family) awaitsGuests() bool {
	for other := range f.guestsFrom {
		if other.checking > 0 || other.waitsForEstimate() {
			return true
		}
	}
	return false
}
