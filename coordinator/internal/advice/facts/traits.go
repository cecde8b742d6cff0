package facts

import (
	"cmp"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/cover"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Traits are what a question may ask of many cells at once. They have no size, no settings and no boundary, so even a
// large table has few different ones. Most are named after a method or a field of Fact.
type Traits struct {
	Torch string

	HasResult, IsTested, IsBound, IsSwept bool
	// IsRecorded says that the cell has a recording, and LacksBaseline that its GPU's bare context was not measured.
	IsRecorded, LacksBaseline bool
	// IsOnlyBisected says that a binary search found the boundary, and that no stored replay knows the caps above it.
	IsOnlyBisected bool

	progress
	method
	habitTraits
	// ownSettings are those that the job gave the allocator in the recording, if any.
	ownSettings      string
	settingsEvidence settingsEvidence
	// testedUnder has the torch of each run that passed at the boundary, between torchSeparators.
	testedUnder string
	// gpu is equal for the cells that package cover cannot tell apart, except by their age.
	gpu cover.Likeness
	// number is their place among the table's different traits.
	number int
}

// method is how a cell's boundary is searched for.
type method struct {
	kind proto.QuotaKind
	step proto.Bytes
}

// progress says how far a cell has come.
type progress struct {
	// isListed says that it is one of Table.Cells, and hasRun that it has a run that counts.
	isListed, hasRun bool
	// hasTrace and showsOutside are about its recording.
	hasTrace, showsOutside bool
	// hasPassed says that one of its runs has, and isTooLarge that it has filled the card.
	hasPassed, isTooLarge bool
	// hasExcess says that one of them exceeds what the result comes from.
	hasExcess bool
	// varies says that its tensors have differed from run to run, and variesWidely that no margin can cover that.
	varies, variesWidely bool
	// hasAdapted says that one of its runs has done without a workspace.
	hasAdapted bool
	// isOnlyModelled says that a memory model has predicted it, and that it has not run.
	isOnlyModelled bool
	// isCheck says that it is a finished check run.
	isCheck, hasPassedCheck bool
	isCancelled             bool
	// lacksTestRuns says that it has a recording, and has never come to a result since. An Index sets it.
	lacksTestRuns bool
}

const torchSeparator = "\x00"

func (f *Fact) readTraits() *Traits {
	hasPassed := func(run registry.CountedRun) bool { return run.IsRecording || run.PassedUnder > 0 }
	isPredicted := f.Prediction != nil && f.Prediction.Refused == ""
	isRecorded := f.Recording != nil
	hasRun := len(f.runs) > 0 || len(f.record.Runs) > 0 || f.IsTested()
	isPassedTest := f.Check != nil && f.Check.IsTest && !f.Check.HasMissed
	return &Traits{
		Torch:         f.Torch,
		HasResult:     f.Result != nil,
		IsTested:      f.IsTested(),
		IsBound:       f.IsBound(),
		IsSwept:       f.IsSwept(),
		IsRecorded:    isRecorded,
		LacksBaseline: isRecorded && f.Recording.BaselineContext == 0,

		IsOnlyBisected: f.State == proto.CellBisected && !isPredicted,

		progress: progress{
			isListed:       f.Result != nil || isRecorded || isPredicted,
			hasRun:         hasRun,
			hasTrace:       isRecorded && f.Recording.Trace != "",
			showsOutside:   f.Outside().IsKnown(),
			hasPassed:      slices.ContainsFunc(f.runs, hasPassed),
			isTooLarge:     f.IsTooLarge(),
			hasExcess:      f.HasExcess(),
			varies:         f.Varies(),
			variesWidely:   f.Varies() && findSwing(f.record).isWide(),
			hasAdapted:     f.HasAdapted(),
			isOnlyModelled: !hasRun && f.isOnlyModelled(),
			isCheck:        f.Check != nil,
			hasPassedCheck: isPassedTest && hasRun,
			isCancelled:    f.State == proto.CellCancelled,
		},
		method:      method{f.Cell.QuotaKind, f.Cell.Step},
		habitTraits: f.readHabitTraits(),
		ownSettings: f.record.OwnSettings(),
		testedUnder: strings.Join(f.listTestedTorches(), torchSeparator),

		settingsEvidence: readSettingsEvidence(f.record),
	}
}

// lacksTestRuns returns that trait. earlier are the results that the cell had before later sweeps asked for more runs.
func (f *Fact) lacksTestRuns(earlier []*registry.Settlement) bool {
	if f.Recording == nil || f.Result != nil {
		return false
	}
	isOfRecording := func(s *registry.Settlement) bool { return s.Boundary.Boundary > 0 && s.Index > f.Recording.Index }
	return !slices.ContainsFunc(earlier, isOfRecording)
}

func (f *Fact) listTestedTorches() (torches []string) {
	for i := range f.record.Runs {
		if run := &f.record.Runs[i]; isProbe(run, f.Boundary(), proto.VerdictPass) {
			torches = append(torches, run.Stack.Torch)
		}
	}
	return slices.Compact(torches)
}

// TestedUnder returns the torch of a run that passed at the boundary, by preference a named version. Without such a
// run, it returns the cell's.
func (t *Traits) TestedUnder(named string) string {
	var found string
	for found = range strings.SplitSeq(t.testedUnder, torchSeparator) {
		if answer.IsVersion(found, named) {
			break
		}
	}
	return cmp.Or(found, t.Torch)
}

// IsMixed reports whether a cell was recorded under one torch, and its boundary was tested under another.
func (t *Traits) IsMixed() bool { return t.Torch != "" && t.TestedUnder(t.Torch) != t.Torch }

// hasFinishedRun reports whether a cell has a recording, or test runs have found its boundary.
func (t *Traits) hasFinishedRun() bool { return t.IsTested || t.IsRecorded }

// both returns the test that a cell passes if it passes two others.
func both(first, second func(*Traits) bool) func(*Traits) bool {
	return func(t *Traits) bool { return first(t) && second(t) }
}
