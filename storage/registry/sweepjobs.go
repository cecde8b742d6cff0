package registry

import (
	"cmp"
	"iter"
	"slices"
	"sort"

	"github.com/oomfleet/oomfleet/proto"
)

// cellBlocks yields the first cell of each variant on each GPU model and driver of a sweep, and how many cells it has
// there. The cells are sorted, so it reads only a few of them.
func (v View) cellBlocks(s *Sweep) iter.Seq2[proto.Cell, int] {
	cell := func(id proto.CellID) proto.Cell { return v.Records.Get(Key{Origin: s.Origin, Cell: id}).Cell }
	return func(yield func(proto.Cell, int) bool) {
		for rest := s.Cells; len(rest) > 0; {
			first := cell(rest[0])
			n := sort.Search(len(rest), func(i int) bool {
				c := cell(rest[i])
				return c.GPU != first.GPU || c.Driver != first.Driver || c.Workload.CompareVariants(first.Workload) != 0
			})
			if !yield(first, n) {
				return
			}
			rest = rest[n:]
		}
	}
}

// StacksOf counts a sweep's cells by GPU model and driver.
func (v View) StacksOf(s *Sweep) (stacks []StackCells) {
	for first, n := range v.cellBlocks(s) {
		at, isListed := slices.BinarySearchFunc(stacks, first, func(on StackCells, c proto.Cell) int {
			return cmp.Or(cmp.Compare(on.GPU, c.GPU), cmp.Compare(on.Driver, c.Driver))
		})
		if !isListed {
			stacks = slices.Insert(stacks, at, StackCells{GPU: first.GPU, Driver: first.Driver})
		}
		stacks[at].Cells += n
	}
	return stacks
}

// JobsOf returns one version of each job that a sweep measures. There is one job for each combination of parameters.
func (v View) JobsOf(s *Sweep) (jobs []proto.Workload) {
	for first := range v.cellBlocks(s) {
		jobs = append(jobs, first.Workload)
	}
	return slices.CompactFunc(jobs, func(a, b proto.Workload) bool { return a.CompareVariants(b) == 0 })
}

// VersionsOn returns the version of each job that a sweep has on a GPU model and driver.
func (v View) VersionsOn(s *Sweep, on proto.Stack) (versions []proto.Workload) {
	for first := range v.cellBlocks(s) {
		if first.GPU == on.GPU && first.Driver == on.Driver {
			versions = append(versions, first.Workload)
		}
	}
	return versions
}
