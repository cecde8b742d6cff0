package answer

import (
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// Each note on the hosts' copies of a job contains one of these phrases.
const (
	HoldsForEachVersion = "this holds for each"
	NotLookedAtFiles    = "not looked at the job's files"
)

// TooLowForAnother is in the note that a job of the same size has just run out of memory under this cap.
const TooLowForAnother = "was too low for another job of this size"

// MoreWithMargin ends that note.
const MoreWithMargin = "--margin"

// ReportNotes returns the notes on how other jobs have fared under this cap. They are no warnings, since a job's report
// is only a hint.
func (r Recommendation) ReportNotes() []string {
	return lists.Keep(r.Notes, func(note string) bool { return strings.Contains(note, TooLowForAnother) })
}

// ReportNotesWith is ReportNotes for a job that gets more memory in another way than with --margin.
func (r Recommendation) ReportNotesWith(way string) []string {
	return lists.Map(r.ReportNotes(), func(note string) string {
		return strings.TrimSuffix(note, MoreWithMargin) + way
	})
}

// HostNotes returns the notes on which hosts run which version of the job, on stopped agents, and on other jobs. They
// are no warnings, but explain an amount that has moved, or one that may have to.
func (r Recommendation) HostNotes() []string {
	onHosts := lists.Keep(r.Notes, func(note string) bool {
		return strings.Contains(note, HoldsForEachVersion) || strings.Contains(note, NotLookedAtFiles)
	})
	return append(onHosts, r.ReportNotes()...)
}
