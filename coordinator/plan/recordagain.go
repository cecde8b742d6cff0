package plan

import (
	"fmt"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// A cell whose runs differ is recorded again, to show by how much; see facts.CountWantedRecordings. So is the job's
// largest size then. Noise often grows with the input, and the few runs of that size may have agreed by chance.

// noise is what a family knows of its cells that vary at random.
type noise struct {
	// isKnown says that it has such a cell, and isBeingMeasured that one of them has not settled.
	isKnown, isBeingMeasured bool
}

var oneRecording = []aim{{kind: proto.TaskRecord}}

// recordBeforeSettling returns the next step of a cell whose boundary has been found, if it needs another recording
// before that becomes its result. The cell fails if those recordings cannot be had, since its noise is then unknown.
func recordBeforeSettling(rec *registry.Record, at place) (s step, isWanted bool) {
	wanted := facts.CountWantedRecordings(rec)
	if at.noise.isKnown {
		wanted = facts.RecordingsOfNoise
	}
	made, lost := countRecordings(rec)
	switch {
	case made >= wanted:
		return step{wants: oneRecording}, rec.AwaitsSecondRecording()
	case lost.isTooMany():
		const reason = "the job's memory differs from run to run, and %d runs in a row failed to show by how much; %s"
		return step{settle: new(failed(fmt.Sprintf(reason, lost.total(), lost.last)))}, true
	}
	return step{wants: oneRecording}, true
}

// recordAfterSettling returns the next step of a cell that has its result. It is recorded again only while its family's
// noise is being measured, so that no run starts after the last sweep has ended.
func recordAfterSettling(rec *registry.Record, at place) step {
	if !at.noise.isBeingMeasured || !mayAnswer(rec) || len(rec.Open) > 0 {
		return step{}
	}
	made, lost := countRecordings(rec)
	if made >= facts.RecordingsOfNoise || lost.isTooMany() {
		return step{}
	}
	return step{wants: oneRecording, repeats: true}
}

// countRecordings returns how many of a cell's recordings have passed, and those that have not since the last that did.
func countRecordings(rec *registry.Record) (passed int, lost *tally) {
	lost = newTally()
	for i, run := range rec.Runs {
		switch {
		case run.Kind != proto.TaskRecord:
		case run.Outcome.Verdict() == proto.VerdictPass:
			passed++
			lost = newTally()
		case i >= rec.RunsBefore:
			lost.add(run)
		}
	}
	return passed, lost
}

// isTooMany reports whether so many runs have taught nothing that no further one makes sense.
func (t *tally) isTooMany() bool {
	return t.runs[proto.VerdictRepeat] >= maxRepeats || t.total() >= maxElsewhere
}
