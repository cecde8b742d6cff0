package wording

import (
	"fmt"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/job/reach"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

// howToPad leads to a job of which the fleet can tell that its real runs may not pad. A function has only parameters.
const howToPad = `by an argument in its command's sweep part, such as --pad_to_max_length True, or by a parameter ` +
	`with "pad" in its name, so that its answers get a margin for runs that do not pad`

// FellShort is for a job with some cells, sorted by size, in which it has not reached the size. It names the largest.
func FellShort(shortfalls []reach.Shortfall) warning.Warning {
	short := shortfalls[len(shortfalls)-1]
	steps := "the job's steps without training"
	if short.Trains {
		steps = "the job's training steps"
	}
	where := fmt.Sprintf("at length %d and batch %d", short.SeqLen, short.Batch)
	if short.Settling != "" {
		return describeUnsettled(where, short.Settling)
	}
	if short.IsOfBatch {
		return newf(warning.FellShort, "%s, %s had at most %d inputs in a batch, so a real run may need far more: "+
			"give it enough inputs for full batches in the sweep, and submit its matrix again",
			where, steps, short.Reached)
	}
	if short.IsOfOtherTokens {
		return newf(warning.FellShort, "%s, %s were few, and also took tokens of a varying length of at most %d, such "+
			"as labels, so a real run may need far more: for the sweep, have it pad those to their full length too, "+
			"%s, and submit its matrix again", where, steps, short.Reached, howToPad)
	}
	howFar := "are not known to have reached that length"
	if short.Reached > 0 {
		howFar = fmt.Sprintf("came only to length %d", short.Reached)
	}
	return newf(warning.FellShort, "%s, %s %s, so a real run may need far more: for the sweep, have it pad every "+
		"input to the full length, %s, and submit its matrix again; if it never takes longer inputs, sweep only the "+
		"lengths that it reaches; if its inputs always have one size, take {seq_len} out of its command",
		where, steps, howFar, howToPad)
}

// describeUnsettled is for a job that has trained for too few steps.
func describeUnsettled(where string, settling proto.Settling) warning.Warning {
	const sweepMore = "sweep more steps, so that the optimizer updates the weights at least twice, each time after " +
		"a whole cycle of gradient accumulation, and submit its matrix again"

	switch settling {
	case proto.NeverStepped:
		return newf(warning.FellShort, "%s, the job made an optimizer that never took a step, so a real run may need "+
			"far more: %s; if the job never trains, have it make no optimizer", where, sweepMore)
	case proto.SeemsUnsettled:
		return newf(warning.FellShort, "%s, an earlier release recorded the job, and the recording seems to end "+
			"before a whole training step ran beside the optimizer's state, so a real run may need far more: %s; if "+
			"it took that many already, submit the matrix with --remeasure", where, sweepMore)
	}
	return newf(warning.FellShort, "%s, the job ended before a whole training step ran beside its optimizer's state, "+
		"so a real run may need far more: %s", where, sweepMore)
}

// LacksSteps is for a job whose recordings were made without a look at its steps.
func LacksSteps() warning.Warning {
	const cause = "an earlier release measured this job, and did not see whether its inputs reached the swept sizes"
	w := newf(warning.OutOfDate, "%s; upgrade all coordinators and agents, and then measure it again with %s",
		cause, statustext.RemeasureCommand)
	w.Cause = cause
	return w
}

// RisesWithSteps is for a job that keeps more memory with each step.
func RisesWithSteps(job proto.Workload) warning.Warning {
	swept := "the command that was swept"
	switch {
	case job.IsFunction():
		swept = "the steps that its function takes"
	case job.HasSweepArguments():
		swept = "the steps or tokens that its command has"
	}
	return newf(warning.RisesWithSteps, "the job's memory rises with each step or token, so this holds only for %s, "+
		"and not for more of them", swept)
}

// HidesGrowth is for a job whose arguments for a sweep may have shortened a loop whose memory rises.
func HidesGrowth(hidden reach.HiddenGrowth) warning.Warning {
	const (
		risk     = "so the real job may need far more: take it out of the command's sweep part"
		submit   = "and submit its matrix again"
		ofTokens = "the number of tokens that the job writes"
		ofLoop   = "a loop whose memory rises with each step"
	)
	argument := fmt.Sprintf("%.200s", hidden.Argument)

	switch {
	case hidden.IsOfTokens && hidden.IsCertain:
		return newf(warning.HidesGrowth, "the sweep's argument %s gives %s, %s, %s; if it has that number only by "+
			"chance, give it another one", argument, ofTokens, risk, submit)
	case hidden.IsOfTokens:
		return newf(warning.HidesGrowth, "the sweep's argument %s may set %s, %s, or give the real job an argument "+
			"with that number, such as --max-new-tokens 64, %s", argument, ofTokens, risk, submit)
	case hidden.IsCertain:
		return newf(warning.HidesGrowth, "the sweep's argument %s shortens %s, %s, or have the job keep no tensors "+
			"of earlier steps on the GPU, %s", argument, ofLoop, risk, submit)
	}
	return newf(warning.HidesGrowth, "the sweep's argument %s may shorten %s, %s, or have the job keep no tensors "+
		"of earlier steps on the GPU, %s", argument, ofLoop, risk, submit)
}

// WritesSamples is for a job whose memory rises with the tokens that it generates, but not with its training.
func WritesSamples() warning.Warning {
	return newf(warning.WritesSamples, "the job generates tokens besides its training, so this holds for more "+
		"training steps than were swept, but not for more tokens")
}
