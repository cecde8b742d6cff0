package histories

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/fitting"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// invariants holds a history's answers against its own list of runs. The numbers are those of rules.go.
type invariants struct {
	*runList
	// draw chooses the sizes that are asked about, without changing the history.
	draw *rand.Rand
	// index and replays are kept for the whole history, as a coordinator keeps them.
	index   quota.Index
	replays replay.Answers
	// terms has those of every revision that was served.
	terms map[toyfleet.ServedPin]string
	pins  []toyfleet.ServedPin
}

var onlyInvariant = flag.Int("history.invariant", 0, "the number of the only invariant to report")

var historyDrivers = []string{sim.Driver, toyfleet.NextDriver}

// TestRandomRunHistories checks the eleven invariants after every step. Try more with -history.seed and -history.n.
func TestRandomRunHistories(t *testing.T) { playRunHistories(t, *firstHistory, max(2, *historyCount)) }

// In this history, a cancelled sweep leaves an excess that lifts a boundary just above a failed run.
func TestAnExcessKeepsTheMarginOfAFailedRun(t *testing.T) { playRunHistories(t, 1045, 1) }

// In this one, only a low test run of a cancelled sweep shows that the job is noisy.
func TestCancellingKeepsTheRunsThatShowNoise(t *testing.T) { playRunHistories(t, 1025, 1) }

// In this one, a cancelled cell's excess reaches a size whose own run has needed more.
func TestAnExcessNearbyKeepsTheMarginForNoise(t *testing.T) { playRunHistories(t, 1029, 1) }

// In this one, such an excess lifts a boundary to a run's tensors, but not to the cap that is known to be enough.
func TestAnExcessNearbyKeepsTheCapOfASizesOwnRun(t *testing.T) { playRunHistories(t, 5006, 1) }

// In this one, such an excess comes after the job has grown, and may replace its noise or its growth but not both.
func TestAnExcessCountsOnlyOnce(t *testing.T) { playRunHistories(t, 1056, 1) }

func playRunHistories(t *testing.T, first, count uint64) {
	t.Parallel()
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			h := newRunHistory(t, seed)
			in := &invariants{
				runList: newRunList(h),
				draw:    rand.New(rand.NewPCG(seed, 11)),
				terms:   map[toyfleet.ServedPin]string{},
			}
			h.afterStep = in.checkAll
			h.AfterCommand = in.checkCommand
			h.play(12)
			in.checkFreshFits()
			in.checkTerms(in.open(h.Replica.View()), in.pins...)
		})
	}
}

func (in *invariants) breakf(number int, format string, args ...any) {
	in.T.Helper()
	if *onlyInvariant != 0 && *onlyInvariant != number {
		return
	}
	in.failf("invariant %d: %s", number, fmt.Sprintf(format, args...))
}

func (in *invariants) open(view registry.View) toyfleet.Answers {
	a := in.FullAdviser()
	a.View = view
	a.Index = &in.index
	a.Library.Answers = &in.replays
	return toyfleet.Answers{Adviser: a, Book: revision.Open(view, &in.index)}
}

func (in *invariants) drawSizes(n int) (sizes []facts.Size) {
	for range n {
		length := shortestSwept - 2 + in.draw.IntN(longestSwept-shortestSwept+5)
		sizes = append(sizes, facts.Size{SeqLen: length, Batch: 1 + in.draw.IntN(largestSwept)})
	}
	return sizes
}

func listAllSizes() (sizes []facts.Size) {
	for batch := 1; batch <= largestSwept; batch++ {
		for length := shortestSwept; length <= longestSwept; length++ {
			sizes = append(sizes, facts.Size{SeqLen: length, Batch: batch})
		}
	}
	return sizes
}

func (in *invariants) checkAll() {
	in.update()
	a := in.open(in.Replica.View())
	sizes := in.drawSizes(8)
	for _, driver := range historyDrivers {
		runs := in.under(driver)
		caps := a.Caps(driver)
		in.checkRuns(a, driver, caps, runs)
		in.checkStoredNeeds(a, driver, caps)
		in.checkExcess(a, driver, caps, runs)
		in.checkTrust(a, driver, caps, runs, sizes)
		in.checkPins(a, driver, runs)
	}
	in.checkParts(a, sizes[:3])
	in.checkOtherCoordinator(a)
	if len(in.pins) > 0 {
		in.checkTerms(a, in.pins[in.draw.IntN(len(in.pins))])
	} else {
		in.checkTerms(a)
	}
}

// checkRuns checks 1, and 3 for the sizes that have run.
func (in *invariants) checkRuns(a toyfleet.Answers, driver string, caps formulaset.Set, runs []listedRun) {
	for _, same := range lists.Group(runs, listedRun.size) {
		run := slices.MaxFunc(same, func(x, y listedRun) int { return cmp.Compare(x.least(), y.least()) })
		r, err := a.Quota(driver, run.size())
		if err == nil && r.AllocatorCap < run.least() {
			in.breakf(1, "run %s of %s needed %s, and its cap is %s", run.ID, run.Cell, run.least(), r.AllocatorCap)
		}
		piece, hasPiece := toyfleet.PieceAt(caps, run.size())
		if gives := piece.Bytes(run.Cell.SeqLen, run.Cell.Batch); hasPiece && gives < run.least() {
			in.breakf(1, "run %s of %s needed %s, and its formula gives %s", run.ID, run.Cell, run.least(), gives)
		}
		isMeasured := err == nil && r.Basis == answer.BasisBoundary && !r.WarningList().Has(warning.HighRun)
		if gives := piece.Bytes(run.Cell.SeqLen, run.Cell.Batch); hasPiece && isMeasured && gives < r.Boundary {
			in.breakf(3, "%s has the boundary %s, and its formula gives %s", run.Cell, r.Boundary, gives)
		}
	}
}

func storedNeeds(a toyfleet.Answers, driver string) []formulaset.Need {
	for _, key := range a.Query(driver).Groups {
		if fit := a.View.Coefficients[key]; fit != nil {
			return formulaset.Set(fit.Models).ReadSurvey().Needs
		}
	}
	return nil
}

func (in *invariants) checkStoredNeeds(a toyfleet.Answers, driver string, caps formulaset.Set) {
	for _, need := range storedNeeds(a, driver) {
		piece, hasPiece := toyfleet.PieceAt(caps, need.Size)
		if hasPiece && piece.Bytes(need.SeqLen, need.Batch) < need.Bytes {
			in.breakf(3, "%+v is stored, and the formula gives %s", need, piece.Bytes(need.SeqLen, need.Batch))
		}
	}
}

// checkExcess checks 4. If a run had larger weights than the one that its cell's result comes from, the unswept sizes
// beside it need at least their tensors with that much more than the smallest weights of any run.
func (in *invariants) checkExcess(a toyfleet.Answers, driver string, caps formulaset.Set, runs []listedRun) {
	for _, run := range lists.Keep(runs, listedRun.isRecording) {
		excess := in.findExcess(run)
		if excess <= 0 {
			continue
		}
		for _, size := range in.listUnsweptBeside(run) {
			need := toyfleet.TensorsAt(size, in.findLightest()+excess)
			if r, err := a.Quota(driver, size); err == nil && r.AllocatorCap < need {
				in.breakf(4, "%s took %s more, and %+v gets %s of %s", run.Cell, excess, size, r.AllocatorCap, need)
			}
			piece, hasPiece := toyfleet.PieceAt(caps, size)
			if hasPiece && piece.Bytes(size.SeqLen, size.Batch) < need {
				in.breakf(4, "%s took %s more, and the formula gives %+v less than %s", run.Cell, excess, size, need)
			}
		}
	}
}

func (in *invariants) findExcess(run listedRun) proto.Bytes {
	record := in.recordOf(run.CellID)
	if record == nil || record.InForce().Settled == nil || record.InForce().Recording() == nil {
		return 0
	}
	// A check run that is made anew has the id of the void one before it.
	same := lists.Keep(in.Toy.Runs, func(first *toyfleet.Run) bool {
		return first.ID == record.InForce().Recording().Task
	})
	return run.Weights - same[len(same)-1].Weights
}

// listUnsweptBeside returns the eight sizes around a run, apart from those in whose row or column the next swept size
// may lie.
func (in *invariants) listUnsweptBeside(run listedRun) (sizes []facts.Size) {
	isSwept := func(length, batch int) bool {
		cell := run.Cell
		cell.SeqLen = length
		cell.Batch = batch
		record := in.recordOf(cell.ID())
		isOwnSize := length == run.Cell.SeqLen && batch == run.Cell.Batch
		return record != nil && !record.IsCheck() && !isOwnSize
	}
	for length := run.Cell.SeqLen - 1; length <= run.Cell.SeqLen+1; length++ {
		for batch := max(1, run.Cell.Batch-1); batch <= run.Cell.Batch+1; batch++ {
			if !isSwept(length, batch) && !isSwept(length, run.Cell.Batch) && !isSwept(run.Cell.SeqLen, batch) {
				sizes = append(sizes, facts.Size{SeqLen: length, Batch: batch})
			}
		}
	}
	return sizes
}

// checkTrust checks 5, and the first half of 7.
func (in *invariants) checkTrust(
	a toyfleet.Answers, driver string, caps formulaset.Set, runs []listedRun, sizes []facts.Size,
) {
	for _, size := range sizes {
		r, err := a.Quota(driver, size)
		if answer.IsRefusal(err, answer.NothingFits) && isBetween(runs, size) {
			in.breakf(5, "%+v lies between runs, and is refused: %v", size, err)
		}
		if err == nil && r.Trusted && !isVouchedFor(runs, size) {
			in.breakf(7, "the quota of %+v under %s is trusted", size, driver)
		}
	}
	for _, size := range listAllSizes() {
		if piece, hasPiece := toyfleet.PieceAt(caps, size); hasPiece && *piece.Trusted && !isVouchedFor(runs, size) {
			in.breakf(7, "the formula for %+v under %s is trusted", size, driver)
		}
	}
}

// checkParts checks 6.
func (in *invariants) checkParts(a toyfleet.Answers, sizes []facts.Size) {
	merged := a.Caps(answer.AllDrivers)
	for _, driver := range a.Query(answer.AllDrivers).Drivers {
		caps := a.Caps(driver)
		for _, size := range sizes {
			all, errAll := a.Quota(answer.AllDrivers, size)
			part, errPart := a.Quota(driver+",", size)
			if errAll == nil && errPart == nil {
				isLower := all.AllocatorCap < part.AllocatorCap || all.Reserve < part.Reserve
				if isLower || lacksDoubt(all.WarningList(), part.WarningList()) {
					in.breakf(6, "%+v gets %+v and %q for all drivers, and %+v and %q for %s",
						size, all.Needs, all.Messages(), part.Needs, part.Messages(), driver)
				}
			}
			own, hasOwn := toyfleet.PieceAt(caps, size)
			piece, hasPiece := toyfleet.PieceAt(merged, size)
			isLower := piece.Bytes(size.SeqLen, size.Batch) < own.Bytes(size.SeqLen, size.Batch)
			isWrong := isLower || lacksDoubt(formulaset.Warnings(piece), formulaset.Warnings(own))
			if hasOwn && hasPiece && isWrong {
				in.breakf(6, "at %+v, the formula for all drivers is %+v, and that of %s is %+v",
					size, piece, driver, own)
			}
		}
	}
}

func lacksDoubt(all, part warning.List) bool {
	return slices.ContainsFunc(part.Doubts(), func(w warning.Warning) bool { return !all.Has(w.Code) })
}

// checkPins checks 9 for one of the driver's revisions.
func (in *invariants) checkPins(a toyfleet.Answers, driver string, runs []listedRun) {
	q := a.Query(driver)
	if len(q.Groups) == 0 {
		return
	}
	revisions := slices.Collect(a.View.NewestFirst(q.Groups[0]))
	q.Revision = revisions[in.draw.IntN(len(revisions))].Revision
	pinned := a.Book.Read(q)
	if len(pinned.Newest.Target(proto.TargetCap)) == 0 {
		return // it is withdrawn, and says so
	}
	for _, c := range pinned.Set.Target(proto.TargetCap) {
		isAbove := func(size facts.Size, need proto.Bytes) bool {
			return c.Domain.Contains(size.SeqLen, size.Batch) && need > c.Bytes(size.SeqLen, size.Batch)
		}
		isHigherRun := func(run listedRun) bool { return isAbove(run.size(), run.least()) }
		isHigherNeed := func(need formulaset.Need) bool { return isAbove(need.Size, need.Bytes) }
		isKnownTooLow := slices.ContainsFunc(runs, isHigherRun) ||
			slices.ContainsFunc(storedNeeds(a, driver), isHigherNeed)
		lack := pinned.Lack(c)
		if isKnownTooLow && lack == 0 {
			in.breakf(9, "revision %d under %s is too low in %v, and does not say so", q.Revision, driver, c.Domain)
		}
		needsMore := func(size facts.Size) bool {
			if !c.Domain.Contains(size.SeqLen, size.Batch) {
				return false
			}
			r, err := a.Quota(driver, size)
			today := r.Boundary + sizing.Margins(r.Margins).Total(sizing.FailedRun, sizing.OtherVersion)
			return (err == nil && isAbove(size, today)) || isAbove(size, in.findGrownNeed(a, q.Groups[0], size))
		}
		if lack > 0 && !isKnownTooLow && !slices.ContainsFunc(listAllSizes(), needsMore) {
			in.breakf(9, "revision %d under %s is said to lack %s in %v, and no size needs more",
				q.Revision, driver, lack, c.Domain)
		}
	}
}

// findGrownNeed returns what a size may need if the job has changed since its last fit, and otherwise 0. Without a
// replay, that is its fitted amount plus the excess of the runs at sizes that have run since.
func (in *invariants) findGrownNeed(a toyfleet.Answers, key registry.GroupKey, size facts.Size) proto.Bytes {
	fit := a.View.Coefficients[key]
	piece, _ := toyfleet.PieceAt(formulaset.Set(fit.Models).Target(proto.TargetCap), size)
	fitted := piece.Bytes(size.SeqLen, size.Batch)
	for _, stored := range formulaset.Set(fit.Models).ReadSurvey().Needs {
		if stored.Size == size {
			fitted = max(fitted, stored.Bytes)
		}
	}
	var excess proto.Bytes
	isNew := func(run listedRun) bool { return !slices.Contains(fit.Evidence, run.ID) }
	for _, same := range lists.Group(in.under(piece.Group.Driver), listedRun.size) {
		if !slices.ContainsFunc(same, isNew) {
			continue
		}
		for _, run := range same {
			excess = max(excess, run.least()-toyfleet.TensorsAt(run.size(), in.findLightest()))
		}
	}
	increase := a.View.Inventory.Increases.Inside(fitted + excess).RoundUp(proto.DefaultStep)
	if isGrown := increase > 0 || in.findLightest() < in.findHeaviest(); !isGrown {
		return 0
	}
	return fitted + increase + excess
}

func (in *invariants) listWeights() []proto.Bytes {
	return lists.Map(in.Toy.Runs, func(run *toyfleet.Run) proto.Bytes { return run.Weights })
}

func (in *invariants) findLightest() proto.Bytes { return slices.Min(in.listWeights()) }
func (in *invariants) findHeaviest() proto.Bytes { return slices.Max(in.listWeights()) }

// checkOtherCoordinator checks 10, against one that has just read a snapshot.
func (in *invariants) checkOtherCoordinator(a toyfleet.Answers) {
	var snapshot bytes.Buffer
	in.Must(a.View.WriteSnapshot(&snapshot))
	view, err := registry.ReadBackup(&snapshot)
	in.Must(err)
	other := toyfleet.Answers{Adviser: quota.Adviser{View: view, Agents: a.Agents}, Book: revision.Open(view, nil)}
	for _, driver := range append([]string{answer.AllDrivers}, historyDrivers...) {
		own := a.Caps(driver)
		others := other.Caps(driver)
		if !reflect.DeepEqual(own, others) {
			in.breakf(10, "one coordinator serves\n%+v\nand another\n%+v", own, others)
		}
	}
}

// checkTerms checks 11, for the newest revisions and some older ones.
func (in *invariants) checkTerms(a toyfleet.Answers, pins ...toyfleet.ServedPin) {
	queries := toyfleet.FormulaQueries(a.Book)
	for key, q := range queries {
		if set := a.Book.Read(q).Set; len(set) > 0 && set[0].Revision > 0 {
			pin := toyfleet.ServedPin{Formula: key, Number: set[0].Revision}
			if in.terms[pin] == "" {
				in.terms[pin] = toyfleet.TermsOf(set)
				in.pins = append(in.pins, pin)
			}
			in.compareTerms(pin, set)
		}
	}
	for _, pin := range pins {
		q := queries[pin.Formula]
		q.Revision = pin.Number
		in.compareTerms(pin, a.Book.Read(q).Set)
	}
}

func (in *invariants) compareTerms(pin toyfleet.ServedPin, set formulaset.Set) {
	if toyfleet.TermsOf(set) != in.terms[pin] {
		in.breakf(11, "revision %d of %s was\n%sand is\n%s",
			pin.Number, pin.Formula.Group, in.terms[pin], toyfleet.TermsOf(set))
	}
}

// checkCommand checks 2, and the second half of 7.
func (in *invariants) checkCommand(command registry.Command, view registry.View) {
	in.retireVoidChecks(command, view)
	hasFailed := command.Settle != nil && command.Settle.Settlement.State == proto.CellFailed &&
		isRerunWithoutRecording(view.Records.Get(command.Settle.Key))
	hasPassed := command.TakeResult != nil && command.TakeResult.Result.Outcome == proto.OutcomePass
	switch {
	case command.CancelSweep != nil || hasFailed:
		in.checkNothingFell(in.open(view), in.open(in.Replica.View()))
	case hasPassed:
		in.checkVouchedGrew(view, in.Replica.View())
	}
}

// A rerun that has made a recording can show the need more exactly than the old result plus its excess did.
func isRerunWithoutRecording(record *registry.Record) bool {
	return len(record.Earlier) > 0 && record.Recording() == nil
}

func (in *invariants) checkNothingFell(before, after toyfleet.Answers) {
	if before.View.Records == after.View.Records {
		return
	}
	for _, driver := range historyDrivers {
		sizes := append(in.drawSizes(12), lists.Map(in.under(driver), listedRun.size)...)
		capsBefore := before.Caps(driver)
		capsAfter := after.Caps(driver)
		for _, size := range slices.Compact(sizes) {
			was, errBefore := before.Quota(driver, size)
			is, errAfter := after.Quota(driver, size)
			if errBefore == nil && errAfter == nil && is.AllocatorCap < was.AllocatorCap {
				in.breakf(2, "the cap of %+v under %s fell from %s (%s: %q) to %s (%s: %q)",
					size, driver, was.AllocatorCap, was.Basis, was.Messages(), is.AllocatorCap, is.Basis, is.Messages())
			}
			old, hadPiece := toyfleet.PieceAt(capsBefore, size)
			piece, _ := toyfleet.PieceAt(capsAfter, size)
			if hadPiece && piece.Bytes(size.SeqLen, size.Batch) < old.Bytes(size.SeqLen, size.Batch) {
				in.breakf(2, "the formula for %+v under %s fell from %+v to %+v", size, driver, old, piece)
			}
		}
	}
}

func (in *invariants) checkVouchedGrew(before, after registry.View) {
	vouchedIn := func(view registry.View, driver string) facts.Vouched {
		reader := facts.Reader{View: view, Index: &facts.Index{}}
		group := proto.Group{Workload: proto.Workload{Name: toyfleet.Workload}, GPU: sim.GPU, Driver: driver}
		table := reader.TableOf(proto.OriginSimulated, group)
		return reader.Open(table, facts.Settings{Kind: proto.QuotaAllocator}).Vouched()
	}
	for _, driver := range historyDrivers {
		was := vouchedIn(before, driver)
		is := vouchedIn(after, driver)
		for _, size := range listAllSizes() {
			if was.Covers(size.Domain()) && !is.Covers(size.Domain()) {
				in.breakf(7, "after a run that passed, nothing vouches for %+v under %s", size, driver)
			}
		}
	}
}

// checkFreshFits checks 8, and the second half of 3. The fleet is at rest.
func (in *invariants) checkFreshFits() {
	a := in.open(in.Replica.View())
	for _, driver := range historyDrivers {
		caps := a.Caps(driver)
		sizes := lists.Map(storedNeeds(a, driver), func(need formulaset.Need) facts.Size { return need.Size })
		for _, size := range append(sizes, lists.Map(in.under(driver), listedRun.size)...) {
			piece, hasPiece := toyfleet.PieceAt(caps, size)
			r, err := a.Quota(driver, size)
			if gives := piece.Bytes(size.SeqLen, size.Batch); hasPiece && err == nil && gives < r.AllocatorCap {
				in.breakf(3, "%+v under %s has the cap %s (%s: %q), and a fresh fit gives %s",
					size, driver, r.AllocatorCap, r.Basis, r.Messages(), gives)
			}
		}
	}
	withoutFormulas := a.View
	withoutFormulas.Coefficients = nil
	for _, planned := range plan.Next(withoutFormulas).Fit {
		served := a.View.Coefficients[planned.Key]
		if !served.IsFinished() {
			continue
		}
		higher := *served
		higher.Models = lists.Map(served.Models, func(c proto.Coefficients) proto.Coefficients {
			return formulaset.Add(c, "slack", float64(proto.GiB))
		})
		afterHigher := a.View
		afterHigher.Coefficients = map[registry.GroupKey]*registry.CoefficientSet{planned.Key: &higher}
		one := in.fitAgain(a, a.View, planned)
		other := in.fitAgain(a, afterHigher, planned)
		if one != other {
			in.breakf(8, "the same cells give\n%sand after a higher formula\n%s", one, other)
		}
	}
}

func (in *invariants) fitAgain(a toyfleet.Answers, view registry.View, planned plan.Fit) string {
	source := new(recommend.Index).Open(view)
	source.Library = models.Library(a.Library)
	fit, _ := fitting.Open(source, planned)
	formulas, err := fit.Finished()
	in.Must(err)
	return toyfleet.TermsOf(formulas)
}
