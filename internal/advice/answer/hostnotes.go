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

// HostNotes returns the notes on which hosts run which version of the job, and on stopped agents. They are no warnings,
// but explain an amount that has moved, or one that may have to.
func (r Recommendation) HostNotes() []string {
	return lists.Keep(r.Notes, func(note string) bool {
		return strings.Contains(note, HoldsForEachVersion) || strings.Contains(note, NotLookedAtFiles)
	})
}
