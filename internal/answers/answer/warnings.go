package answer

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// WithWarnings returns the answer with more warnings. It is the only code that sets Trusted and Reasons.
func (r Recommendation) WithWarnings(more warning.List) Recommendation {
	all := warning.FromReasons(r.Reasons).With(more...).With(r.Staleness())
	r.Trusted = all.Trusted()
	r.Reasons = all.Reasons()
	r.NotCoveredGPUs = append(slices.Clip(r.NotCoveredGPUs), more.GPUs()...)
	return r
}

// WarningList returns all the warnings of an answer.
func (r Recommendation) WarningList() warning.List {
	return warning.FromReasons(r.Reasons).With(r.Staleness())
}

// Messages returns the sentences of all its reasons.
func (r Recommendation) Messages() []string { return r.WarningList().Messages() }

// NotCovered returns the sentences that name the GPUs on which it may be too low.
func (r Recommendation) NotCovered() []string {
	return r.WarningList().Only(warning.NotCovered).Messages()
}

// HasReason reports whether the answer has a reason with this code.
func (r Recommendation) HasReason(code warning.Code) bool {
	return slices.ContainsFunc(r.Reasons, func(reason proto.Reason) bool { return reason.Code == code })
}

// Warnings returns what must be shown wherever the answer is handed out. They are the reasons for which --strict
// refuses it. They contain host names, which may be any text.
func (r Recommendation) Warnings() []string { return r.WarningList().Strict().Messages() }

// ReportNotes returns the notes on how other jobs have fared under this cap. They are no warnings, since a job's report
// is only a hint. Each ends with way, which is how the reader's job gets more memory.
func (r Recommendation) ReportNotes(way string) []string {
	return lists.Map(r.WarningList().Only(warning.JobReported).Messages(), func(note string) string {
		return note + "; if this job is like it, give it more with " + way
	})
}

// MergeWarnings joins the warnings of two answers for one job. Some kinds name an amount that depends on the size or
// the time. Of those it keeps the later answer's, so that a table of many lengths does not warn once for each.
func MergeWarnings(earlier, later warning.List) warning.List {
	for _, w := range later.Only(warning.Stale, warning.OutOfDate, warning.Untested) {
		earlier = earlier.Without(w.Code)
	}
	return earlier.With(later...)
}
