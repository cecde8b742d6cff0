// Package warning decides whether an answer can be trusted. Every quota and every piece of a formula has one List of
// warnings. The fields trusted, reasons and checked.verdict all follow from it, and so does --strict.
//
// Only a warning's code and level decide anything. Its message is for people, and comes from package wording.
//
// To add a warning, give it a code and a row in Definitions, word it in package wording, and add it to the list at the
// place that notices it. A doubt about the measurements belongs in models.ListDoubts, which quotas and formulas share.
package warning

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Warning is one reason, with its details.
type Warning struct {
	proto.Reason
	// GPUs are those that a NotCovered warning is about.
	GPUs []proto.UncoveredGPU
	// Explains is another warning with the same cause, or zero. In a list with both, that one keeps its code and takes
	// this one's message, so that a reader gets one sentence.
	Explains proto.Reason
	// Cause is the message without its remedy. It is set only if that remedy is to measure again, which takes an agent.
	Cause string
}

// New returns a warning with the level of its code.
func New(code Code, message string) Warning {
	level, isDefined := levels[code]
	if !isDefined {
		panic("warning: the code " + code + " has no definition")
	}
	return Warning{Reason: proto.Reason{Code: code, Level: level, Message: message}}
}

// IsNote reports whether the warning leaves an answer trusted.
func (w Warning) IsNote() bool { return w.Level == proto.LevelNote }

// List is all the warnings of one answer. Its methods do not change it.
type List []Warning

// FromReasons returns the list that an answer's reasons were made from, without the details.
func FromReasons(reasons []proto.Reason) List {
	return lists.Map(reasons, func(reason proto.Reason) Warning { return Warning{Reason: reason} })
}

// With returns the list with more warnings. It leaves out those that it has already, and those without a message.
func (l List) With(more ...Warning) List {
	l = slices.Clip(l)
	for _, w := range more {
		if at := slices.IndexFunc(l, w.isExplainedBy); at >= 0 {
			w.Message = l[at].Message
		}
		isSame := func(known Warning) bool { return known.Reason == w.Reason }
		if w.Message == "" || slices.ContainsFunc(l, isSame) {
			continue
		}
		if at := slices.IndexFunc(l, w.explains); at >= 0 {
			l = slices.Clone(l)
			l[at].Message = w.Message
		}
		l = append(l, w)
	}
	return l
}

func (w Warning) explains(other Warning) bool {
	return w.Explains.Code != "" && w.Explains == other.Reason
}

func (w Warning) isExplainedBy(other Warning) bool { return other.explains(w) }

// Only returns the warnings with one of some codes.
func (l List) Only(codes ...Code) List {
	return lists.Keep(l, func(w Warning) bool { return slices.Contains(codes, w.Code) })
}

// Without returns the warnings with none of some codes.
func (l List) Without(codes ...Code) List {
	return lists.Keep(l, func(w Warning) bool { return !slices.Contains(codes, w.Code) })
}

// Has reports whether there is a warning with one of some codes.
func (l List) Has(codes ...Code) bool {
	return slices.ContainsFunc(l, func(w Warning) bool { return slices.Contains(codes, w.Code) })
}

// SaysJobVaries reports whether the job's memory is known to differ from run to run.
func (l List) SaysJobVaries() bool { return l.Has(Noisy, VariesWidely) }

// Doubts returns the warnings that make an answer untrusted.
func (l List) Doubts() List {
	return lists.Keep(l, func(w Warning) bool { return !w.IsNote() })
}

// Trusted reports whether all the warnings are notes.
func (l List) Trusted() bool { return len(l.Doubts()) == 0 }

// Strict returns the warnings for which --strict refuses an answer. That is every doubt but OtherCard, which most
// built-in answers have.
func (l List) Strict() List { return l.Doubts().Without(OtherCard) }

// Verdict returns the value of a formula's field checked.verdict.
func (l List) Verdict() string {
	switch {
	case l.Has(Draft):
		return proto.CheckDraft
	case l.Has(Missed):
		return proto.CheckMissed
	case l.Has(Untested, BeyondSweep, SweepFailed, StandIn),
		l.Has(BandsUnknown, ChangedByOutput, SameAtAllSizes, UnusedSize, FellShort, HidesGrowth, VariesWidely):
		return proto.CheckUntested
	}
	return proto.CheckPassed
}

// ApplyVerdict returns some counts of check runs with the list's verdict. They may be nil, and stay so for an answer
// that has passed.
func (l List) ApplyVerdict(counts *proto.Checked) *proto.Checked {
	verdict := l.Verdict()
	if counts == nil && verdict == proto.CheckPassed {
		return nil
	}
	var checked proto.Checked
	if counts != nil {
		checked = *counts
	}
	if verdict == proto.CheckUntested {
		// Clients of 0.5.0 read no verdict, and take any run for a test.
		checked = proto.Checked{Replays: checked.Replays}
	}
	checked.Verdict = verdict
	return &checked
}

// Reasons returns the list as answers show it, the gravest level first. It is never nil.
func (l List) Reasons() []proto.Reason {
	reasons := make([]proto.Reason, 0, len(l))
	for _, level := range []proto.ReasonLevel{proto.LevelUnsafe, proto.LevelUnchecked, proto.LevelNote} {
		for _, w := range l {
			if w.Level == level {
				reasons = append(reasons, w.Reason)
			}
		}
	}
	return reasons
}

// Messages returns the warnings' sentences, each once. They may contain host names, which can be any text.
func (l List) Messages() []string {
	return lists.AddNew(nil, lists.Map(l, func(w Warning) string { return w.Message })...)
}

// GPUs returns the GPUs that the answer does not cover, sorted by host. One with several reasons is listed for each.
func (l List) GPUs() (gpus []proto.UncoveredGPU) {
	for _, w := range l {
		gpus = append(gpus, w.GPUs...)
	}
	slices.SortFunc(gpus, compareGPUs)
	return slices.Compact(gpus)
}

func compareGPUs(a, b proto.UncoveredGPU) int {
	return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(a.Agent, b.Agent), cmp.Compare(a.Reason, b.Reason))
}
