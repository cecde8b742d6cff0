package plan

import (
	"iter"
	"slices"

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
)

// family is a set of cells that a few recordings may determine, and what is to
// be done about it.
type family struct {
	key       registry.FamilyKey
	chunkSize int
	points    map[[2]int]*point // by length and batch
	program   *registry.Program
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
}

// mayEstimate reports whether a workload cannot be expected to have an exact model:
// a user's command, or ESMFold2, whose atoms only roughly follow the length.
func mayEstimate(w proto.Workload) bool {
	_, isCommand := w.Command()
	return isCommand || w.Name == "esmfold2"
}

// variesBatch reports whether batches take the place of lengths in the design:
// a training script is usually swept over batches at one or two lengths.
func (c *census) variesBatch() bool {
	return c.estimated && len(c.lengths) < fewestLengths && len(c.batches) >= fewestLengths
}

func newFamily(key registry.FamilyKey, chunkSize int, program *registry.Program) *family {
	return &family{key: key, chunkSize: chunkSize, program: program, points: make(map[[2]int]*point),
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
// Where no cell waits, a program is built all the same as soon as the design's
// number of lengths is recorded: it answers what a person or a scheduler asks
// of lengths that no matrix holds.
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
	asked := open == 0 && f.rule.trusted && (len(f.recordedLengths) >= designLengths || f.variesBatch()) && unbuilt(p, digestsOf(inputs))
	if wanted || asked {
		f.build = &Build{Family: f.key, ChunkSize: f.chunkSize, Inputs: inputs, Estimate: f.estimated}
		f.rule.building = true
	}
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
		d := pt.donor
		inputs = append(inputs, Input{Trace: d.traits.trace, SeqLen: pt.cell.SeqLen, Batch: pt.cell.Batch, Env: d.record.Cell.AllocatorEnv()})
	}
	return inputs
}

// digestsOf are the inputs as the registry keeps them.
func digestsOf(inputs []Input) []proto.Digest {
	var digests []proto.Digest
	for _, in := range inputs {
		digests = append(digests, in.Trace.Digest)
	}
	slices.Sort(digests)
	return slices.Compact(digests)
}
