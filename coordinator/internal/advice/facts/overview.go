package facts

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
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

// add takes in cells that come later in their set.
func (a *alike) add(later *alike) {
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
}

// add takes in cells that come later in their set. It is only for an overview that is still being built.
func (o *Overview) add(later Overview) {
	known := len(*o)
	at := 0
	for i := range later {
		for at < known && (*o)[at].traits.number < later[i].traits.number {
			at++
		}
		if at < known && (*o)[at].traits == later[i].traits {
			(*o)[at].add(&later[i])
		} else {
			*o = append(*o, later[i])
		}
	}
	if known > 0 && len(*o) > known {
		slices.SortFunc(*o, func(a, b alike) int { return a.traits.number - b.traits.number })
	}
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

// listMostExcess returns a few of the cells of a size that pass a test. If the runs of any exceed its result, the first
// of those that do so most is among them.
func (s *Set) listMostExcess(size Size, test func(*Traits) bool) (cells []*Fact) {
	hasExcess := func(t *Traits) bool { return t.hasExcess && test(t) }
	if s.Find(Filter{Domain: size.Domain(), Test: hasExcess}) == nil { // which is quicker, and mostly enough
		return nil
	}
	for _, a := range s.OverviewOf(size.Domain()).Keep(hasExcess) {
		cells = append(cells, a.mostExcess)
	}
	return cells
}
