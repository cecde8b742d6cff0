package matrix

import (
	"iter"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/oomfleet/oomfleet/proto"
)

// Expansion is what a matrix file comes to.
type Expansion struct {
	Name   string
	Search proto.Search
	// Cells are sorted by proto.Cell.Compare and free of duplicates; there is
	// at least one. Their ids depend on the values alone. Cells share their
	// maps: read them, never write to them.
	Cells []proto.Cell
	// Notices are remarks in the order of the file; they stop nothing.
	Notices Problems
	// Rollout is the standing order of the file; nil without one.
	Rollout *proto.RolloutPolicy
}

// Expand reads a matrix file and combines its axes: the product, less what the
// exclude rules match, plus what the include rules name. The error is a Problems
// with everything that is wrong.
func Expand(source []byte, options Options) (*Expansion, error) {
	r := &reader{}
	spec := r.parse(source, options)
	if r.hasCredential {
		return nil, r.finish(r.problems)
	}
	if spec.axes.at != nil {
		if options.Placeholder && options.Installed == nil {
			r.leave(spec)
		} else {
			r.resolve(spec, options.Installed)
			r.dropUnusableTargets(spec, options)
		}
		if options.Automatic {
			spec.allowUnknownDrivers()
		}
		r.judge(spec)
	}
	var cells []proto.Cell
	if len(r.problems) == 0 {
		if cells = r.combine(spec); len(cells) == 0 {
			r.fail(spec.axes.at, "no cell is left: the exclude rules match all of them")
		}
		cells = r.addLimitTests(spec, cells)
	}
	if len(r.problems) > 0 {
		return nil, r.finish(append(r.problems, r.readings...))
	}
	notices := r.finish(append(r.notices, r.readings...))
	return &Expansion{Name: spec.Name, Search: spec.Search, Cells: cells, Notices: notices, Rollout: spec.Rollout}, nil
}

// leave keeps `installed` as it is, and says what that means.
func (r *reader) leave(spec *Spec) {
	if spec.commandAt != nil {
		r.notice(spec.commandAt, "cell ids depend on the command line in the agents' configuration, which only a fleet knows")
	}
	if spec.saysInstalled() {
		r.noticeInstalled(spec)
		spec.allowUnknownDrivers()
	}
	if at := spec.findBranch(); at != nil {
		r.notice(at, "%s stands for the installed drivers of that branch, which only a fleet knows; "+
			"each gets cells of its own", at.Value)
		spec.allowUnknownDrivers()
	}
	spec.targets = []target{{gpu: spec.GPU, workload: spec.Workload}}
}

// noticeInstalled explains `installed` where the file says it. As a default it has no place in the file.
func (r *reader) noticeInstalled(spec *Spec) {
	const meaning = "stands for the GPU models and drivers of the registered agents, which only a fleet knows; " +
		"each pair gets cells of its own"
	places := []*yaml.Node{spec.gpuAt}
	for _, sel := range slices.Concat([]selection{spec.axes}, spec.exclude, spec.include) {
		for _, e := range sel.values[driverAxis] {
			places = append(places, e.at)
		}
	}
	for _, at := range places {
		if at != nil && follow(at).Value == Installed {
			r.notice(at, "installed %s", meaning)
			return
		}
	}
	r.notices = append(r.notices, Problem{Message: "target.gpu and axes.driver default to installed; that " + meaning})
}

// allowUnknownDrivers lets exclude rules name drivers that the axis does not have now.
func (s *Spec) allowUnknownDrivers() {
	for i := range s.exclude {
		s.exclude[i].broken[driverAxis] = true
	}
}

// sortedTexts returns each text once, without the empty one.
func sortedTexts(texts iter.Seq[string]) []string {
	return slices.DeleteFunc(slices.Compact(slices.Sorted(texts)), func(text string) bool { return text == "" })
}

// judge checks the rules against the axes, and the size of every product before
// it is made: a typing mistake costs an error, not the machine's memory.
func (r *reader) judge(spec *Spec) {
	r.judgeExcludes(spec.exclude, spec.axes)
	if slices.Contains(spec.axes.broken[:], true) {
		return // the number of values is not known
	}
	total := r.within(spec, spec.axes, 0, "axes: the product of the values")
	for i, rule := range spec.include {
		spec.include[i] = rule.or(spec.axes)
		if total <= spec.MaxCells {
			total = r.within(spec, spec.include[i], total, "include: with this rule the sweep")
		}
	}
	if total <= spec.MaxCells {
		r.weigh(spec, total)
	}
}

// combine makes the cells of a spec without problems.
func (r *reader) combine(spec *Spec) []proto.Cell {
	excluded := newExclusion(spec.exclude)
	known := map[proto.CellID]bool{}
	cells := make([]proto.Cell, 0, spec.countCells(spec.axes))
	spec.product(spec.axes, func(c proto.Cell, texts combination) {
		if excluded.matches(&texts) {
			return
		}
		if len(spec.include) > 0 {
			known[c.ID()] = true
		}
		cells = append(cells, c)
	})
	for _, rule := range spec.include {
		doubled, size := 0, 0
		spec.product(rule, func(c proto.Cell, _ combination) {
			size++
			if id := c.ID(); known[id] {
				doubled++
			} else {
				known[id] = true
				cells = append(cells, c)
			}
		})
		if doubled > 0 {
			r.notice(rule.at, "%d of this rule's %d cells are already in the matrix; they run once", doubled, size)
		}
	}
	slices.SortFunc(cells, proto.Cell.Compare)
	return cells
}

// countCells returns the size of a product, or some number above HardMaxCells.
func (s *Spec) countCells(sel selection) int {
	size := s.countStacks(sel)
	if len(s.targets) == 0 { // that is an error already, and the size may be another
		size = len(sel.values[driverAxis])
	}
	for axis, values := range sel.values {
		if size > HardMaxCells {
			break // more than any limit already; multiplying on could overflow
		}
		if axis != driverAxis {
			size *= max(len(values), 1)
		}
	}
	return size
}

// within returns total plus the size of a product, and reports the step over
// the limit.
func (r *reader) within(spec *Spec, sel selection, total int, what string) int {
	size := spec.countCells(sel)
	if total += size; total > spec.MaxCells {
		if total > HardMaxCells {
			r.fail(sel.at, "%s comes to more than %d cells, the most that limits.max_cells allows: split the matrix into several files, or list fewer values", what, HardMaxCells)
		} else {
			r.fail(sel.at, "%s comes to %d cells; limits.max_cells is %d (it can be raised to %d)", what, total, spec.MaxCells, HardMaxCells)
		}
	}
	return total
}
