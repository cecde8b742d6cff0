package plan

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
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
	// traces counts the recordings of the family's cells and guests.
	traces multiset[proto.Digest]
	// withOwnSettings counts those of its own cells in which the job set the allocator up itself.
	withOwnSettings int
	versions
	census
	// changed are the points that arrange has to read again.
	changed pending[*point]
	rule    rule
	// picked are the points that are recorded beside those of the rule.
	picked []*point
	build  *Build
	// largest is the last of the answering points if the job is noisy, and otherwise nil.
	largest *point
}

// rule is what holds for every point of a family. It changes a few times in a sweep,
// and only then, or with the program, are all points looked at.
type rule struct {
	// trusted: all recordings were made with the same CUDA and torch, and under their cells' allocator settings, so
	// cells may be predicted from them.
	trusted bool
	// everyOpen, everyUncovered: each such point is recorded.
	everyOpen, everyUncovered bool
	// building: a program is being built.
	building bool
	// card is that of the most expensive recording.
	card card
}

// mayEstimate reports whether a workload cannot be expected to have an exact model.
func mayEstimate(w proto.Workload) bool { return !esmfold.TraitsOf(w.Name).ExactModel }

// familyKeysOf returns those of the family that a cell is planned with. An estimate is one model for all batch sizes,
// which covers those between 1 and the next that was swept, so it has a second key.
func familyKeysOf(origin proto.Origin, c proto.Cell) (key, also registry.FamilyKey) {
	if !mayEstimate(c.Workload) {
		return registry.FamilyOf(origin, c), registry.FamilyKey{}
	}
	both := registry.FamiliesOf(origin, c)
	return both[1], both[0]
}

func newFamily(key registry.FamilyKey, chunkSize int, program *registry.Program) *family {
	return &family{key: key, chunkSize: chunkSize, stored: program, points: make(map[[2]int]*point),
		census: newCensus()}
}

// pointOf returns the one with a cell's size, which it adds if need be.
func (f *family) pointOf(c proto.Cell) *point {
	at := [2]int{c.SeqLen, c.Batch}
	if f.points[at] == nil {
		f.points[at] = &point{family: f, cell: new(c)}
	}
	return f.points[at]
}

// join puts a cell into its point.
func (f *family) join(m *memo, c proto.Cell) {
	f.hasCells = true
	m.point = f.pointOf(c)
	m.point.members = append(m.point.members, m)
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
	f.findLargest()
	changed := f.changed.take()
	for pt := range changed {
		pt.assign(moved)
	}
	return len(changed)
}

// findLargest sets that field. It marks the old point and the new one as changed, since their places may have.
func (f *family) findLargest() {
	if f.largest != nil {
		f.changed.add(f.largest)
	}
	f.largest = nil
	if f.noisy > 0 && f.answering.len() > 0 {
		f.largest = f.answering.last()
		f.changed.add(f.largest)
	}
}

// choose sets the rule, the picked points and the build.
//
// Without a program the design points are recorded, and one is built when they
// are in. If it leaves points uncovered or is refused, one more is recorded and it
// is built again, up to mostInputs. After that, and with a stale program or
// recordings of two stacks, every point is recorded, once.
//
// A job whose model is an estimate has every point recorded, unless there are many.
// Where no cell waits, the model is built all the same: it answers what a person or
// a scheduler asks of sizes that no matrix holds. See finalBuild.
func (f *family) choose() {
	p := f.program
	recorded, open, uncovered := f.recorded.len(), f.open.len(), f.uncovered.len()
	if recorded == 0 { // its recordings were guests, whose points now wait for their own
		p = nil
	}
	f.rule = rule{trusted: f.hasOneVersion() && f.withOwnSettings == 0}
	f.picked = nil
	f.build = nil
	if recorded > 0 {
		f.rule.card = f.recorded.last().donor.traits.card
	}
	isRefused := p != nil && p.Refused != "" && !p.NeedMore
	isUpToDate := func() bool { return uncovered > 0 && p.MadeFrom(digestsOf(f.interimInputs())) }
	switch {
	case !f.rule.trusted || (p != nil && p.Stale != ""):
		f.rule.everyOpen = true
	case isRefused && recorded+open <= mostInputs: // further attempts would save little
		f.rule.everyOpen = true
	case f.estimated && f.swept <= mostRecorded:
		f.rule.everyOpen = true
	case f.awaitsLostInputs(): // a few cells need not wait for that
		f.rule.everyOpen = open <= mostRecorded
	case p == nil && (recorded+open <= designLengths || len(f.lengths) < fewestLengths && !f.variesBatch()):
		f.rule.everyOpen = true // a program would save nothing, or there can be none
	case p == nil && open == 0:
	case p == nil:
		f.picked = f.design()
	case recorded >= mostInputs && (len(p.Inputs) >= mostInputs || isUpToDate()):
		f.rule.everyUncovered = true
	case isUpToDate():
		f.picked = f.pickNext()
	}
	wanted := uncovered > 0 && !f.rule.everyOpen && !f.rule.everyUncovered && len(f.picked) == 0
	hasAllRecordings := open == 0 && f.checking == 0 && !f.awaitsGuests()
	switch {
	case f.awaitsLostInputs():
	case wanted:
		f.build = f.newBuild(f.interimInputs(), f.estimated)
	case hasAllRecordings && f.keepsModel():
		f.build = f.buildAtRest(f.fewInputs())
	}
	f.rule.building = f.build != nil
}

// buildAtRest returns the build that is due when no recording is outstanding, or nil.
func (f *family) buildAtRest(few []Input) *Build {
	if build := f.finalBuild(few); build != nil {
		return build
	}
	if hasLostInputs := f.program != f.stored; hasLostInputs && f.recorded.len() > 0 {
		return f.replacingBuild(few)
	}
	return nil
}

func (f *family) newBuild(inputs []Input, estimate bool) *Build {
	return &Build{
		Family:     f.key,
		Also:       f.also,
		ChunkSize:  f.chunkSize,
		Inputs:     inputs,
		Estimate:   estimate,
		FindsJumps: f.estimated,
	}
}

// finalBuild returns the build that is due once all recordings are in, or nil. An exact model is made
// from a few recordings, and stays until one contradicts it. Then an estimate is made, which uses every recording.
// That is the last attempt, whatever comes of it, until there are other recordings.
func (f *family) finalBuild(few []Input) *Build {
	p := f.program
	isOpen := p == nil || p.Usable() || p.NeedMore
	mayBeExact := !f.estimated && isOpen
	isExactDue := len(f.recordedLengths) >= designLengths && unbuilt(p, digestsOf(few))
	if mayBeExact && !isExactDue {
		return nil
	}
	switch all := f.estimateInputs(); {
	case p.MadeFrom(digestsOf(all)):
		return nil
	case mayBeExact:
		return f.newBuild(few, false)
	case len(all) >= fewestCells:
		return f.newBuild(all, true)
	}
	return nil
}

// replacingBuild returns a build from whatever is recorded. Even if that gives no model, it replaces the one whose
// recordings are gone.
func (f *family) replacingBuild(few []Input) *Build {
	if f.estimated {
		return f.newBuild(f.estimateInputs(), true)
	}
	return f.newBuild(few, false)
}

// waitsForEstimate reports whether an estimate is going to be built once all open points are recorded.
func (f *family) waitsForEstimate() bool {
	open := f.open.len()
	recordsAll := f.rule.everyOpen || (f.rule.everyUncovered && f.uncovered.len() == open)
	return f.estimated && open > 0 && recordsAll
}

// records reports whether a recording of the point is to be made.
func (f *family) records(pt *point) bool {
	return pt.open() && (f.rule.everyOpen || f.rule.everyUncovered && !pt.covered || slices.Contains(f.picked, pt))
}

// unbuilt reports whether these recordings, sorted, may give a program where
// there is none.
func unbuilt(p *registry.Program, inputs []proto.Digest) bool {
	return p == nil || p.NeedMore && p.Stale == "" && !p.MadeFrom(inputs)
}
