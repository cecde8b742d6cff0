package warning

import "github.com/oomfleet/oomfleet/proto"

// Code names a kind of warning. The names appear in JSON.
type Code = proto.ReasonCode

// The codes. Definitions gives the level and the meaning of each.
const (
	NotCovered Code = "not_covered"
	TooLow     Code = "too_low"
	Stale      Code = "stale"

	Draft        Code = "draft"
	Missed       Code = "missed"
	Untested     Code = "untested"
	BeyondSweep  Code = "beyond_sweep"
	SweepFailed  Code = "sweep_failed"
	Extrapolated Code = "extrapolated"
	Unreliable   Code = "unreliable"
	OutOfDate    Code = "out_of_date"
	StandIn      Code = "stand_in"
	OtherCard    Code = "other_card"
	Withdrawn    Code = "withdrawn"
	BandsUnknown Code = "bands_unknown"
	Restored     Code = "restored"

	ChangedByOutput  Code = "changed_by_output"
	SameAtAllSizes   Code = "same_at_all_sizes"
	FellShort        Code = "fell_short"
	HidesGrowth      Code = "hides_growth"
	RisesWithSteps   Code = "rises_with_steps"
	WritesSamples    Code = "writes_samples"
	VariesWidely     Code = "varies_widely"
	Noisy            Code = "noisy"
	UnusedSize       Code = "unused_size"
	WithheldVariable Code = "withheld_variable"
	SmallerNeedsMore Code = "smaller_needs_more"
	ExactValueOnly   Code = "exact_value_only"

	HighRun            Code = "high_run"
	AtMost             Code = "at_most"
	OverCard           Code = "over_card"
	Simulated          Code = "simulated"
	SeveralVersions    Code = "several_versions"
	AgentStopped       Code = "agent_stopped"
	JobReported        Code = "job_reported"
	BelowNewest        Code = "below_newest"
	NoRevision         Code = "no_revision"
	BuiltIn            Code = "built_in"
	WithheldCredential Code = "withheld_credential"
	Remark             Code = "remark"
)

// Definition is one row of the table of codes.
type Definition struct {
	Code    Code
	Level   proto.ReasonLevel
	Meaning string
}

// Definitions returns every code, the gravest first. `fleetctl help answers` prints this table.
func Definitions() []Definition {
	const (
		unsafe    = proto.LevelUnsafe
		unchecked = proto.LevelUnchecked
		note      = proto.LevelNote
	)
	return []Definition{
		{NotCovered, unsafe, "the answer may not hold on some GPUs, or under a driver that was asked for"},
		{TooLow, unsafe, "a pinned formula is lower than one of its sizes is known to need"},
		{Stale, unsafe, "the coordinator has not heard from a leader for five seconds"},

		{Draft, unchecked, "the formula is a quick one, which the finished one will replace"},
		{Missed, unchecked, "a run needed more than was predicted, and the correction is not tested yet"},
		{Untested, unchecked, "no run vouches for this size"},
		{BeyondSweep, unchecked, "the size lies outside the swept ones"},
		{SweepFailed, unchecked, "the size was swept and has failed, or a smaller one did not fit the card"},
		{Extrapolated, unchecked, "a curve was followed beyond the runs that it was fitted to"},
		{Unreliable, unchecked, "imported runs do not bear out the curve that was fitted to them"},
		{OutOfDate, unchecked, "firmware or software has changed, the job has grown, or an old release measured it"},
		{StandIn, unchecked, "the answer comes from another driver, torch, version of the job or built-in data"},
		{OtherCard, unchecked, "the job was measured on another GPU model, or built-in data under another driver"},
		{Withdrawn, unchecked, "the results behind a pinned formula were retracted or removed"},
		{BandsUnknown, unchecked, "only a few caps were tried, and this one was not among them"},
		{Restored, unchecked, "a backup was restored, and some GPUs have not reported since"},
		{ChangedByOutput, unchecked, "files that one run left or removed changed what the next one allocated"},
		{SameAtAllSizes, unchecked, "the job allocates the same at all of its swept sizes"},
		{UnusedSize, unchecked, "the length or the batch size has no effect on the job's allocations"},
		{
			FellShort, unchecked,
			"in a recording of this size or one around it, the job's inputs did not reach the size, it trained " +
				"for too few steps, or it wrote fewer tokens than its upper limit",
		},
		{
			HidesGrowth, unchecked,
			"the arguments for a sweep may set the number of tokens, or shorten a loop that rises",
		},
		{WithheldVariable, unchecked, "the job looks up a variable that its agent has and does not pass on"},
		{SmallerNeedsMore, unchecked, "the answer is for a larger value of an upper limit, and a smaller needed more"},
		{VariesWidely, unchecked, "the job's memory differs too much from run to run for any margin"},

		{HighRun, note, "one run took more than the others, and the answer covers it"},
		{Noisy, note, "the job's memory differs from run to run, and the answer has a margin for that"},
		{RisesWithSteps, note, "the job's memory rises with each step, so the answer holds only for its own command"},
		{WritesSamples, note, "the job also generates, so the answer holds for more training but no more tokens"},
		{ExactValueOnly, note, "a smaller value of an upper limit needed more, so the answer is only for this one"},
		{AtMost, note, "the search did not reach the boundary, so the job may need less"},
		{OverCard, note, "the amount is more than the card has"},
		{Simulated, note, "the results come from a simulated or virtual GPU"},
		{SeveralVersions, note, "the hosts run several versions of the job, and the answer holds for each"},
		{AgentStopped, note, "an agent is stopped, so a change of the job on its host would go unnoticed"},
		{JobReported, note, "a job of this size has just run out of memory under this cap"},
		{BelowNewest, note, "a pinned formula is lower than the newest one, but enough for all that is known"},
		{NoRevision, note, "the formula has no revision that could be pinned"},
		{BuiltIn, note, "the answer comes from the built-in measurements, and not from a fleet"},
		{WithheldCredential, note, "the job looks up a credential that its agent has and does not pass on"},
		{Remark, note, "anything else"},
	}
}

var levels = func() map[Code]proto.ReasonLevel {
	byCode := map[Code]proto.ReasonLevel{}
	for _, definition := range Definitions() {
		byCode[definition.Code] = definition.Level
	}
	return byCode
}()
