package facts

import (
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Overview sums up some cells of one table by their traits. A question reads it in place of the cells, of which there
// may be any number. It never changes, and nil is that of no cells.
type Overview []alike

// alike is the cells that have the same traits. An Overview is sorted by the number of those.
type alike struct {
	traits *Traits
	// Each of these is the first among equals, in the order of a Set.
	first, oldest, mostOutside, mostExcess *Fact

	sizes     proto.Domain
	outside   Outside
	oldestRun uint64
}

func (f *Fact) asAlike() alike {
	return alike{
		traits:      f.Traits,
		first:       f,
		oldest:      f,
		mostOutside: f,
		mostExcess:  f,
		sizes:       f.Domain(),
		outside:     f.Outside(),
		oldestRun:   f.OldestRun(),
	}
}

// join adds cells that come later in their set.
func (a alike) join(later alike) alike {
	if m := later.oldest.Measurement; m != nil && m.Since < a.oldest.Measurement.Since {
		a.oldest = later.oldest
	}
	if later.outside.Most > a.outside.Most {
		a.mostOutside = later.mostOutside
	}
	if later.mostExcess.excess > a.mostExcess.excess {
		a.mostExcess = later.mostExcess
	}
	a.sizes = formulaset.Sizes{a.sizes, later.sizes}.Span()
	a.outside = a.outside.join(later.outside)
	a.oldestRun = Lowest(a.oldestRun, later.oldestRun)
	return a
}

// join adds cells that come later in their set.
func (o Overview) join(later Overview) Overview {
	switch {
	case len(o) == 0:
		return later
	case len(later) == 0:
		return o
	}
	joined := make(Overview, 0, max(len(o), len(later)))
	for len(o) > 0 && len(later) > 0 {
		switch order := o[0].traits.number - later[0].traits.number; {
		case order < 0:
			joined = append(joined, o[0])
			o = o[1:]
		case order > 0:
			joined = append(joined, later[0])
			later = later[1:]
		default:
			joined = append(joined, o[0].join(later[0]))
			o = o[1:]
			later = later[1:]
		}
	}
	joined = append(joined, o...)
	return append(joined, later...)
}

// Keep returns the overview of those cells that pass a test.
func (o Overview) Keep(test func(*Traits) bool) Overview {
	if !o.Any(func(t *Traits) bool { return !test(t) }) {
		return o
	}
	return lists.Keep(o, func(a alike) bool { return test(a.traits) })
}

// Any reports whether one of the cells passes a test.
func (o Overview) Any(test func(*Traits) bool) bool {
	for i := range o {
		if test(o[i].traits) {
			return true
		}
	}
	return false
}

// Outside returns what the cells' recordings held outside the allocator.
func (o Overview) Outside() (outside Outside) {
	for _, a := range o {
		outside = outside.join(a.outside)
	}
	return outside
}

// OldestRun returns the raft index of the earliest run or borrowed prediction, or 0 if there is none.
func (o Overview) OldestRun() (index uint64) {
	for _, a := range o {
		index = Lowest(index, a.oldestRun)
	}
	return index
}

// Examples returns a few of the cells, the smallest size first. Whatever holding all of them against some GPUs would
// show, these show too.
func (o Overview) Examples() (cells []*Fact) {
	for _, a := range o {
		cells = append(cells, a.first, a.oldest, a.mostOutside)
	}
	return sortFacts(cells)
}

// listMostExcess returns a few of the cells. The first whose runs exceed its result most is among them.
func (o Overview) listMostExcess() (cells []*Fact) {
	for _, a := range o {
		if a.traits.hasExcess {
			cells = append(cells, a.mostExcess)
		}
	}
	return cells
}
