package plan

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// point is one length and batch of a family. Its cells differ in allocator
// settings and quota alone: one recording serves them all.
type point struct {
	family  *family
	cell    *proto.Cell // of any member: length, batch and chunk size
	members []*memo
	// guests are cells that name no version of torch, and were recorded here under the family's.
	guests []*memo
	// donor is the cell whose recording stands for the point, the first that was made; nil without one. A guest is
	// one only if no member needs a recording. recorder is who is to make one.
	donor, recorder *memo
	// waits: a member needs a recording. covered: the family's program may be asked
	// for the point; one that has refused any cell of it is not asked again.
	waits, covered bool
	// checking: a check run, or a cell that is measured again, is about to record the point.
	// swept: a matrix has asked for it.
	checking, swept bool
	// started: its recording is under way. misfit: it ran out of memory on the whole card.
	started, misfit bool
	// noise and mayAnswer have what holds for any of its members.
	noise     noise
	mayAnswer bool
}

// place is what a family says of one of its cells.
type place struct {
	// record: the cell is to make a recording for its family, or for itself
	// when it does not share.
	record bool
	// source is what it is predicted from without a recording of its own, and
	// card is where the source was recorded.
	source source
	card   card
	// check is a program that its own recording is to be held against, and
	// checkSoon says that one is being built.
	check     proto.Digest
	checkSoon bool
	// sampled: a sweep that tests a sample of its cells has drawn this one.
	sampled bool
	// noise is the family's if the cell has its largest size, and otherwise empty.
	noise noise
}

// source is a recording of the same point, with its allocator's settings, or a
// program; neither when there is nothing to predict from yet.
type source struct {
	trace   proto.TraceRef
	donor   *memo
	program proto.Digest
}

// read takes what the members show.
func (pt *point) read(program *registry.Program) {
	*pt = point{family: pt.family, cell: pt.cell, members: pt.members, guests: pt.guests}
	pt.covered = program.Covers(*pt.cell)
	pt.donor = findFirstRecorded(pt.members)
	for _, m := range pt.members {
		if m.traits.able && (pt.recorder == nil || byRank(m, pt.recorder) < 0) {
			pt.recorder = m
		}
		pt.waits = pt.waits || m.traits.waits
		pt.started = pt.started || m.traits.out
		pt.misfit = pt.misfit || m.traits.misfit
		pt.noise.isKnown = pt.noise.isKnown || m.traits.noise.isKnown
		pt.noise.isBeingMeasured = pt.noise.isBeingMeasured || m.traits.noise.isBeingMeasured
		pt.mayAnswer = pt.mayAnswer || m.traits.mayAnswer
		pt.checking = pt.checking || m.traits.isCheck && m.traits.able || m.traits.again
		pt.swept = pt.swept || !m.traits.isCheck
		pt.covered = pt.covered && m.traits.refusedBy != program.Digest
	}
	if pt.donor == nil && !pt.waits {
		pt.donor = findFirstRecorded(pt.guests)
	}
}

// findFirstRecorded returns the cell with the oldest recording, or nil.
func findFirstRecorded(cells []*memo) (first *memo) {
	for _, m := range cells {
		if m.traits.trace.Digest != "" && (first == nil || m.traits.index < first.traits.index) {
			first = m
		}
	}
	return first
}

// open reports whether cells wait for a recording that the point has not.
func (pt *point) open() bool { return pt.donor == nil && pt.waits }

// assign gives each member its place, and notes those whose place is a new one.
func (pt *point) assign(moved *pending[*memo]) {
	f := pt.family
	record, inDomain := f.records(pt), f.program.Covers(*pt.cell)
	for _, m := range pt.members {
		next := place{record: !m.traits.shares || record && m == pt.recorder}
		switch {
		case !m.traits.waits:
		case !f.rule.trusted: // nothing says which version or settings the cell would run under
			next.record = true
		case pt.donor != nil:
			next.source = source{trace: pt.donor.traits.trace, donor: pt.donor}
			next.card = pt.donor.traits.card
		case pt.covered:
			next.source = source{program: f.program.Digest}
			next.card = f.rule.card
		}
		if own := m.traits.trace.Digest; own != "" && inDomain && !slices.Contains(f.program.Inputs, own) {
			next.check = f.program.Digest
		}
		next.checkSoon = f.rule.building && m.traits.trace.Digest != ""
		if pt == f.largest {
			next.noise = f.noise()
		}
		if next != m.place {
			m.place = next
			moved.add(m)
		}
	}
}

// cost: the work of a run grows with the batch and the cube of the length.
func (pt *point) cost() float64 {
	length := float64(pt.cell.SeqLen)
	return float64(pt.cell.Batch) * length * length * length
}

func byCost(a, b *point) int {
	return cmp.Or(cmp.Compare(a.cost(), b.cost()), a.cell.SeqLen-b.cell.SeqLen, a.cell.Batch-b.cell.Batch)
}
