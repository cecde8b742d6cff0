// Package wording writes the message of every warning that has a code of its own, so that quotas and formulas say the
// same thing in the same words. It decides nothing, and no code reads its sentences.
//
// doubts.go has the warnings that make an answer untrusted, gpus.go those about GPUs, and notes.go the rest.
// habits.go has those about what a job's script does, and remedies.go says what to do where results are lacking.
// states.go has the words that the screens and the web UI share.
package wording

import (
	"fmt"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func newf(code warning.Code, format string, args ...any) warning.Warning {
	return warning.New(code, fmt.Sprintf(format, args...))
}

// Sizes describes a domain, like "lengths 128 to 256 at batches 1 to 2".
func Sizes(d proto.Domain) string {
	return fmt.Sprintf("lengths %d to %d at batches %d to %d", d.SeqLen[0], d.SeqLen[1], d.Batch[0], d.Batch[1])
}

// Stale is for a coordinator that may have missed a change.
func Stale(ageSeconds float64) warning.Warning {
	return newf(warning.Stale, "this answer may be %.0f seconds old, because its coordinator has not heard from a "+
		"leader; see fleetctl cluster status", ageSeconds)
}

// TooLow is for a pinned formula, which name describes. take is the newest revision, or 0 if that has no number.
func TooLow(name string, revision int, lack proto.Bytes, take int) warning.Warning {
	advice := "ask without a pin"
	if take > 0 {
		advice = fmt.Sprintf("take revision %d", take)
	}
	return newf(warning.TooLow, "revision %d of %s is up to %s too low: %s", revision, name, inMiB(lack), advice)
}

// Withdrawn is for a pinned formula that has no successor.
func Withdrawn(name string, revision int) warning.Warning {
	return newf(warning.Withdrawn, "%s has been withdrawn, so revision %d may be too low: sweep these settings again",
		name, revision)
}

// Draft is for a quick formula.
func Draft() warning.Warning {
	return warning.New(warning.Draft, "this is a draft with a larger margin, and is not tested yet: "+
		"pull it again when its sweep has finished")
}

// MissedChecks is for a job whose last round of check runs had a miss.
func MissedChecks() warning.Warning {
	return warning.New(warning.Missed, "the last test runs needed more than was predicted, and the correction is not "+
		"tested yet: wait for the sweep, or submit its matrix again with a higher search.checks")
}

// MissedRun is for a formula of which a piece had to be raised.
func MissedRun() warning.Warning {
	return warning.New(warning.Missed, "a run needed more than this formula gave, so other sizes may need more too: "+
		"wait for the next fit")
}

// TakenBack is for a formula that was fitted to runs which no longer count.
func TakenBack() warning.Warning {
	return warning.New(warning.Untested, "this formula rests on runs that were retracted or removed since, so a job "+
		"may need more: wait for the next fit")
}

// OtherPieceTooLow is for the remaining pieces of a pinned formula.
func OtherPieceTooLow() warning.Warning {
	return warning.New(warning.Missed, "this revision is too low at other sizes, so these may need more too: "+
		"take the newest one")
}

// NoRoomForNoise is for a pinned piece whose job has turned out to vary by more than its margins.
func NoRoomForNoise(spread proto.Bytes) warning.Warning {
	return newf(warning.Missed, "the job has taken %s more in some runs than in others, and this revision has no "+
		"room for that: take the newest one", inMiB(spread))
}

// RaisedPiece is for a piece that had to be raised.
func RaisedPiece(seqLen, batch int, by proto.Bytes) warning.Warning {
	return newf(warning.Missed, "length %d at batch %d needed more, so its formula is %s higher until the next fit",
		seqLen, batch, inMiB(by))
}

// PieceWithMisfit is for a piece that holds a size which has filled the card, or sizes just above one.
func PieceWithMisfit(seqLen, batch int) warning.Warning {
	return newf(warning.Missed, "length %d at batch %d does not fit the card, so the next formula will leave out "+
		"that size and those just above it", seqLen, batch)
}

// Untested is for sizes that no run vouches for.
func Untested() warning.Warning {
	return warning.New(warning.Untested, "no run has tested this range of sizes, so a job may need more: "+
		"sweep the sizes that you need with search.certify: edges, or submit the matrix with a higher search.checks")
}

// BeingTested takes the place of Untested while the job's test runs at other sizes are under way.
func BeingTested() warning.Warning {
	w := warning.New(warning.Untested, "no run has tested this range of sizes yet, so a job may need more: "+
		"wait for the fit and its test runs, which are under way")
	w.Explains = Untested().Reason
	return w
}

// BeingSwept takes the place of a warning about a size that an unfinished sweep is going to test. Its code stays.
func BeingSwept(w warning.Warning, sweep string) warning.Warning {
	waiting := newf(w.Code, "no run has tested this size yet, so a job may need more: %s", WaitForSweep(sweep))
	waiting.Explains = w.Reason
	return waiting
}

// WaitForSweep is the advice for such a size.
func WaitForSweep(sweep string) string {
	return fmt.Sprintf("wait for the sweep %s, which covers it", sweep)
}

// OnlyRecorded takes the place of Untested for a size whose cell has not had its test runs.
func OnlyRecorded() warning.Warning {
	w := warning.New(warning.Untested, "this size has been recorded but not tested, so a job may need more: "+
		"wait for its sweep, or submit its matrix again if that was cancelled or has failed")
	w.Explains = Untested().Reason
	return w
}

// OfVerdict returns the warning that a stored verdict stands for. It has no message for one that has passed.
func OfVerdict(checked *proto.Checked) warning.Warning {
	switch {
	case checked.Passed():
		return warning.Warning{}
	case checked != nil && checked.Verdict == proto.CheckDraft:
		return Draft()
	case checked != nil && checked.Verdict == proto.CheckMissed:
		return MissedChecks()
	}
	return Untested()
}

// UntestedImport is for an answer that rests on runs which were made elsewhere.
func UntestedImport() warning.Warning {
	return warning.New(warning.Untested, "this is estimated from imported runs, and no run under a cap has tested it: "+
		"sweep the job to be sure")
}

// UntestedBound is for a size that the built-in data can only give a rough bound for.
func UntestedBound(tensors proto.Bytes) warning.Warning {
	return newf(warning.Untested, "this size is too large to replay, so the answer is its tensors (%s) plus a third",
		tensors.RoundDown(proto.MiB))
}

// UnansweredMember is for an answer that stands for several sizes, of which one has no quota of its own.
func UnansweredMember(seqLen, batch int) warning.Warning {
	return newf(warning.Untested, "length %d at batch %d has no quota of its own, so it may need more: sweep it",
		seqLen, batch)
}

// UncheckedMembers is for an answer that stands for too many sizes without a formula.
func UncheckedMembers() warning.Warning {
	return warning.New(warning.Untested, "many of these sizes have no formula, and too many to check one by one, "+
		"so one may need more: sweep them with these settings, and wait for the fit")
}

// UnexplainedInput is for a process with many inputs, of which one needs more than their replay has found for all.
func UnexplainedInput(seqLen, batch int) warning.Warning {
	return newf(warning.Untested, "length %d at batch %d alone needs more than the replay of all inputs, so after "+
		"other inputs it may need more still: empty the cache after each, or record the whole job with fleetctl "+
		"measure", seqLen, batch)
}

// BeyondSweep is for a predicted size outside the swept ones.
func BeyondSweep(swept proto.Domain) warning.Warning {
	return newf(warning.BeyondSweep, "this size is beyond the sweep (lengths %d to %d, batches %d to %d), where the "+
		"job may need more or not run at all: sweep it to be sure",
		swept.SeqLen[0], swept.SeqLen[1], swept.Batch[0], swept.Batch[1])
}

// OutsideFit says that a size lies outside the domain of a fitted curve.
func OutsideFit(seqLen, batch int, fitted proto.Domain) string {
	return fmt.Sprintf("length %d at batch %d is outside what was fitted (lengths %d to %d, batches %d to %d)",
		seqLen, batch, fitted.SeqLen[0], fitted.SeqLen[1], fitted.Batch[0], fitted.Batch[1])
}

// Extrapolated is for a size at which such a curve was used all the same.
func Extrapolated(seqLen, batch int, fitted proto.Domain) warning.Warning {
	return newf(warning.Extrapolated, "%s; the formula may be wrong there, and the risk of running out of memory is "+
		"not known", OutsideFit(seqLen, batch, fitted))
}

// OutOfDate is for results from before a change, for which an amount was added. grown is zero unless a run has shown
// that the job has grown.
func OutOfDate(driver string, added proto.Bytes, grown registry.GrownRun) warning.Warning {
	text := "the firmware or software has changed since some of these results were measured under driver " + driver
	if grown.Task != "" {
		text = fmt.Sprintf("the job has grown since some of these results were measured, "+
			"as run %s showed at length %d and batch %d", grown.Task, grown.SeqLen, grown.Batch)
	}
	if added > 0 {
		text += fmt.Sprintf(", so the amounts include %s for that", added.InMiB())
	}
	w := newf(warning.OutOfDate, "%s; measure them again with %s", text, statustext.RemeasureCommand)
	w.Cause = text
	return w
}

// SweptElsewhere rewords a warning about sizes that no run vouches for under one driver, torch or version of the job,
// although they were swept under another.
func SweptElsewhere(w warning.Warning, here, there string) warning.Warning {
	w.Message = fmt.Sprintf("not measured yet under %s, since this size was swept only under %s", here, there)
	return adviseRemeasure(w)
}

// StandInDriver is for a driver under which the job has no results at these sizes.
func StandInDriver(driver string) warning.Warning {
	w := newf(warning.StandIn, "not measured yet under driver %.64s, so this is estimated from another one", driver)
	w.Cause = w.Message
	return WithRemedy(w, "with that driver on a GPU, "+runRemeasure)
}

// StandInTorch is for a size that was tested under another torch. from is "" if that is not known.
func StandInTorch(torch, from string) warning.Warning {
	if from == "" {
		from = "of an unknown version"
	}
	return newf(warning.StandIn, "not tested under torch %.64s: the runs behind this answer used torch %.64s",
		torch, from)
}

// StandInTorchInUse is StandInTorch for a version that some GPUs have.
func StandInTorchInUse(torch, from string) warning.Warning {
	return adviseRemeasure(StandInTorch(torch, from))
}

// StandInVersion is for hosts whose version of the job has no results yet.
func StandInVersion() warning.Warning {
	const cause = "the job has changed and its new version has no results here yet, so this comes from an earlier one"
	return adviseRemeasure(warning.New(warning.StandIn, cause))
}

// StandInBuiltIn is for a built-in answer to a question that a fleet could not answer, for a reason.
func StandInBuiltIn(why string) warning.Warning {
	return newf(warning.StandIn, "the fleet could not answer, so the built-in measurements stand in, without what "+
		"your drivers add. The fleet says: %s", why)
}

// OtherCard is for a job that runs on another GPU or driver than the measured one.
func OtherCard(name string) warning.Warning {
	return newf(warning.OtherCard, "not measured on %s, where kernels and the CUDA context may differ; "+
		"fleetctl measure checks it there", name)
}

// UnmeasuredDriver is for a driver that was asked for, and that no GPU has.
func UnmeasuredDriver(driver string) warning.Warning {
	const form = "this may not hold under driver %.64s, because the job has not been measured under it; sweep it there"
	w := warning.New(warning.NotCovered, fmt.Sprintf(form, driver))
	w.Explains = StandInDriver(driver).Reason
	return w
}

func inMiB(amount proto.Bytes) string { return amount.RoundUp(proto.MiB).InMiB() }
