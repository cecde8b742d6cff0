package plan

import (
	"cmp"
	"iter"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/esmfold"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// designLengths is how many lengths determine a program: sizes are
	// polynomials of degree 3 in the length at most.
	designLengths = 4
	// fewestLengths is what a program is made from at the least.
	fewestLengths = 3
	// mostInputs bounds the recordings that a program is made from. Where so
	// many were not enough, every length and batch is recorded.
	mostInputs = 12
	// mostRecorded is up to how many lengths and batch sizes every one is recorded, for a job whose model is an estimate.
	mostRecorded = 32
	// mostEstimateInputs and mostEstimateEvents bound the recordings that an estimate is made from, which are all held in memory.
	mostEstimateInputs, mostEstimateEvents = 96, 1 << 24
)

// family is a set of cells that a few recordings may determine, and what is to
// be done about it.
type family struct {
	key, also registry.FamilyKey // see Build.Also
	chunkSize int
	points    map[[2]int]*point // by length and batch
	// stored is the registry's program. program is the same, or nil if a recording that it was made from is gone.
	stored, program *registry.Program
	// traces counts the recordings of the family's cells.
	traces multiset[proto.Digest]
	census
	// changed are the points that arrange has to read again.
	changed pending[*point]
	rule    rule
	// picked are the points that are recorded beside those of the rule.
	picked []*point
	build  *Build
}

// rule is what holds for every point of a family. It changes a few times in a sweep,
// and only then, or with the program, are all points looked at.
type rule struct {
	// trusted: all recordings were made with the same CUDA and torch.
	trusted bool
	// everyOpen, everyUncovered: each such point is recorded.
	everyOpen, everyUncovered bool
	// building: a program is being built.
	building bool
	// total is the memory of the card of the most expensive recording.
	total proto.Bytes
}

// census is what a family's points come to.
type census struct {
	// By cost; the uncovered are among the open.
	recorded, open, uncovered ordered[*point]
	// lengths and batches are of the recorded and the open points, the other two of
	// the recorded.
	lengths, batches, recordedLengths multiset[int]
	stacks                            multiset[[2]string]
	// estimated is whether the workload's model may be an estimate.
	estimated bool
	// checking is how many points are about to be recorded by a check run, or again.
	checking int
	// swept is how many points a matrix has asked for.
	swept int
}

// mayEstimate reports whether a workload cannot be expected to have an exact model.
func mayEstimate(w proto.Workload) bool { return !esmfold.TraitsOf(w.Name).ExactModel }

// variesBatch reports whether batches take the place of lengths in the design:
// a training script is usually swept over batches at one or two lengths.
func (c *census) variesBatch() bool {
	return c.estimated && len(c.lengths) < fewestLengths && len(c.batches) >= fewestLengths
}

func newFamily(key registry.FamilyKey, chunkSize int, program *registry.Program) *family {
	return &family{key: key, chunkSize: chunkSize, stored: program, points: make(map[[2]int]*point),
		census: census{recorded: newOrdered(byCost), open: newOrdered(byCost), uncovered: newOrdered(byCost)}}
}

// join puts a cell into its point.
func (f *family) join(m *memo, c proto.Cell) {
	f.estimated = mayEstimate(c.Workload)
	at := [2]int{c.SeqLen, c.Batch}
	if f.points[at] == nil {
		f.points[at] = &point{family: f, cell: new(c)}
	}
	m.point = f.points[at]
	m.point.members = append(m.point.members, m)
}

// count adds a point (1) or takes it out (-1).
func (c *census) count(pt *point, by int) {
	if pt.checking {
		c.checking += by
	}
	if pt.swept {
		c.swept += by
	}
	switch {
	case pt.donor != nil:
		c.recorded.keep(pt, by > 0)
		c.recordedLengths.add(pt.cell.SeqLen, by)
		c.stacks.add(pt.stack, by)
	case pt.waits:
		c.open.keep(pt, by > 0)
		c.uncovered.keep(pt, by > 0 && !pt.covered)
	default:
		return
	}
	c.lengths.add(pt.cell.SeqLen, by)
	c.batches.add(pt.cell.Batch, by)
}

func (f *family) changeAll() {
	for _, pt := range f.points {
		f.changed.add(pt)
	}
}

// arrange decides who records, what is built and what each member is predicted
// from, and notes the members for which that has changed. It returns how many
// points it has looked at.
func (f *family) arrange(moved *pending[*memo]) int {
	program := f.stored
	if program != nil && slices.ContainsFunc(program.Inputs, func(d proto.Digest) bool { return f.traces[d] <= 0 }) {
		program = nil
	}
	if program != f.program {
		f.program = program
		f.changeAll()
	}
	for pt := range f.changed {
		f.count(pt, -1)
		pt.read(f.program)
		f.count(pt, 1)
	}
	before, picked := f.rule, f.picked
	if f.choose(); f.rule != before {
		f.changeAll()
	}
	for _, pt := range slices.Concat(picked, f.picked) {
		f.changed.add(pt)
	}
	changed := f.changed.take()
	for pt := range changed {
		pt.assign(moved)
	}
	return len(changed)
}

// choose sets the rule, the picked points and the build.
//
// Without a program the design points are recorded, and one is built when they
// are in. A program leaves out what it does not cover; then the cheapest such
// point is recorded and the program built again. Recordings that give none, a
// stale program and recordings of two stacks leave nothing to guess from: every
// point is recorded, once.
//
// A job whose model is an estimate has every point recorded, unless there are many.
// Where no cell waits, the model is built all the same: it answers what a person or
// a scheduler asks of sizes that no matrix holds. See finalBuild.
func (f *family) choose() {
	p, inputs := f.program, inputsOf(f.recorded.all)
	recorded, open, uncovered := f.recorded.len(), f.open.len(), f.uncovered.len()
	f.rule, f.picked, f.build = rule{trusted: len(f.stacks) <= 1}, nil, nil
	if recorded > 0 {
		f.rule.total = f.recorded.last().donor.traits.total
	}
	switch {
	case !f.rule.trusted || p != nil && (p.Stale != "" || p.Refused != "" && !p.NeedMore):
		f.rule.everyOpen = true
	case f.estimated && f.swept <= mostRecorded:
		f.rule.everyOpen = true
	case p == nil && (recorded+open <= designLengths || len(f.lengths) < fewestLengths && !f.variesBatch()):
		f.rule.everyOpen = true // a program would save nothing, or there can be none
	case p == nil:
		f.picked = f.design()
	case recorded >= mostInputs:
		f.rule.everyUncovered = true
	case uncovered > 0 && p.MadeFrom(digestsOf(inputs)):
		f.picked = []*point{f.uncovered.first()}
	}
	wanted := uncovered > 0 && !f.rule.everyOpen && !f.rule.everyUncovered && len(f.picked) == 0
	switch {
	case wanted:
		f.build = f.newBuild(inputs, f.estimated)
	case open == 0 && f.checking == 0 && f.rule.trusted:
		f.build = f.finalBuild(inputs)
	}
	if f.build == nil && open == 0 && f.checking == 0 && recorded > 0 && p != f.stored {
		f.build = f.replacingBuild()
	}
	f.rule.building = f.build != nil
}

func (f *family) newBuild(inputs []Input, estimate bool) *Build {
	return &Build{Family: f.key, Also: f.also, ChunkSize: f.chunkSize, Inputs: inputs, Estimate: estimate}
}

// finalBuild returns the build that is due once all recordings are in, or nil. An exact model is made
// from the cheapest recordings, and stays until one contradicts it. Then an estimate is made, which uses every recording.
func (f *family) finalBuild(cheapest []Input) *Build {
	p := f.program
	if !f.estimated && (p == nil || p.Usable() || p.NeedMore) {
		if len(f.recordedLengths) >= designLengths && unbuilt(p, digestsOf(cheapest)) {
			return f.newBuild(cheapest, false)
		}
		return nil
	}
	if all := spreadInputs(f.recorded.all); len(all) >= fewestCells && !p.MadeFrom(digestsOf(all)) {
		return f.newBuild(all, true)
	}
	return nil
}

// replacingBuild returns a build from whatever the newest CUDA and torch have recorded. Even if that gives no model, it
// replaces the one whose recordings are gone.
func (f *family) replacingBuild() *Build {
	points := slices.Collect(f.recorded.all)
	newest := slices.MaxFunc(points, func(a, b *point) int { return cmp.Compare(a.donor.traits.index, b.donor.traits.index) })
	points = slices.DeleteFunc(points, func(pt *point) bool { return pt.stack != newest.stack })
	if f.estimated {
		return f.newBuild(spreadInputs(slices.Values(points)), true)
	}
	return f.newBuild(inputsOf(slices.Values(points)), false)
}

// isChanging reports whether the family's memory model is about to be built, or waits for recordings.
func (f *family) isChanging() bool {
	return f.build != nil || f.checking > 0 || f.estimated && f.rule.everyOpen && f.open.len() > 0
}

// records reports whether a recording of the point is to be made.
func (f *family) records(pt *point) bool {
	return pt.open() && (f.rule.everyOpen || f.rule.everyUncovered && !pt.covered || slices.Contains(f.picked, pt))
}

// design picks the points that a program is made from: what is recorded
// already, then the cheapest, of designLengths lengths and, where batches
// differ, of two batches. It returns those that are still to be recorded.
func (c *census) design() (record []*point) {
	if c.open.len() == 0 {
		return nil
	}
	lengths, batches := make(map[int]bool), make(map[int]bool)
	fill := func(seen map[int]bool, want int, of func(*proto.Cell) int) {
		for _, points := range []ordered[*point]{c.recorded, c.open} {
			for pt := range points.all {
				if len(seen) >= want {
					return
				}
				if seen[of(pt.cell)] {
					continue
				}
				if lengths[pt.cell.SeqLen], batches[pt.cell.Batch] = true, true; pt.donor == nil {
					record = append(record, pt)
				}
			}
		}
	}
	fill(lengths, min(designLengths, len(c.lengths)), func(c *proto.Cell) int { return c.SeqLen })
	wanted := 2
	if c.variesBatch() {
		wanted = designLengths
	}
	fill(batches, min(wanted, len(c.batches)), func(c *proto.Cell) int { return c.Batch })
	return record
}

// unbuilt reports whether these recordings, sorted, may give a program where
// there is none.
func unbuilt(p *registry.Program, inputs []proto.Digest) bool {
	return p == nil || p.NeedMore && p.Stale == "" && !p.MadeFrom(inputs)
}

// inputsOf are the recordings that a program is made from, the cheapest first.
func inputsOf(recorded iter.Seq[*point]) []Input {
	var inputs []Input
	for pt := range recorded {
		if len(inputs) == mostInputs {
			break
		}
		inputs = append(inputs, pt.input())
	}
	return inputs
}

// spreadInputs returns all recordings, the cheapest first. If they are too many or too large, it keeps
// the cheapest, the most expensive and some that are evenly spread between them.
func spreadInputs(recorded iter.Seq[*point]) []Input {
	points, largest := slices.Collect(recorded), int64(1)
	for _, pt := range points {
		largest = max(largest, pt.donor.traits.trace.Events)
	}
	inputs := make([]Input, min(len(points), mostEstimateInputs, int(mostEstimateEvents/largest)))
	for i := range inputs {
		inputs[i] = points[i*(len(points)-1)/max(1, len(inputs)-1)].input()
	}
	return inputs
}

func (pt *point) input() Input {
	return Input{Trace: pt.donor.traits.trace, SeqLen: pt.cell.SeqLen, Batch: pt.cell.Batch, Env: pt.donor.record.Cell.AllocatorEnv()}
}

// digestsOf are the inputs as the registry keeps them.
func digestsOf(inputs []Input) []proto.Digest {
	return lists.Distinct(inputs, func(in Input) proto.Digest { return in.Trace.Digest })
}
