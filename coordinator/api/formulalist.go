package api

import (
	"encoding/json"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// CoefficientList is the answer of the coefficients.
type CoefficientList struct {
	Coefficients []proto.Coefficients `json:"coefficients"`
	// Trusted and Reasons sum up those of the caps and reserves. A list without any is not trusted.
	Trusted bool           `json:"trusted" doc:"whether a job can rely on every piece; if not, reasons says why"`
	Reasons []proto.Reason `json:"reasons"`
	// LeftOut names the pieces that match, but are not trusted.
	LeftOut []LeftOut `json:"left_out,omitempty"`
	// Missing lists the groups that lack a formula, and says why an answer is empty.
	Missing []proto.MissingFormula `json:"missing,omitempty"`
	TooLow  []TooLow               `json:"too_low,omitempty" doc:"the pinned caps and reserves that are lower than a size is known to need"`
	// NotCoveredGPUs lists the GPUs on which these formulas may be too low.
	NotCoveredGPUs []proto.UncoveredGPU `json:"not_covered_gpus,omitempty"`
	// Ambiguous says, by origin, that the one listed job is not the only variant that the request matches.
	Ambiguous map[proto.Origin]string `json:"ambiguous,omitempty"`
	Position
}

// MarshalJSON writes each item's revision even if it is 0, because clients expect the field.
func (l CoefficientList) MarshalJSON() ([]byte, error) {
	type plain CoefficientList
	type item struct {
		proto.Coefficients
		Revision int `json:"revision"`
	}
	items := make([]item, len(l.Coefficients))
	for i, c := range l.Coefficients {
		items[i] = item{c, c.Revision}
	}
	return json.Marshal(struct {
		Coefficients []item `json:"coefficients"`
		plain
	}{items, plain(l)})
}

// WarningList returns all the warnings of an answer.
func (l CoefficientList) WarningList() warning.List {
	return warning.FromReasons(l.Reasons).With(answer.Stamp(l.Position).Staleness())
}

// NotCovered returns the sentences that name the GPUs on which the formulas may be too low.
func (l CoefficientList) NotCovered() []string {
	return l.WarningList().Only(warning.NotCovered).Messages()
}

// Messages returns what to show beside an answer: its doubts, and the notes that belong to none of its pieces.
func (l CoefficientList) Messages() []string {
	ofPieces := formulaset.Set(l.Coefficients).Warnings().Reasons()
	isShown := func(w warning.Warning) bool { return !w.IsNote() || !slices.Contains(ofPieces, w.Reason) }
	return warning.List(lists.Keep(l.WarningList(), isShown)).Messages()
}

// TooLow says that a pinned cap or reserve is lower than one of its sizes is known to need.
type TooLow struct {
	Group    proto.Group `json:"group"`
	Target   string      `json:"target"`
	Revision int         `json:"revision" doc:"the pinned revision"`
	Bytes    proto.Bytes `json:"bytes" doc:"the most that it lacks at any size"`
	Take     int         `json:"take_revision" doc:"the revision to pin instead; 0 if the newest formula has no number yet"`
	Message  string      `json:"message"`
}

// Import is the body of an import.
type Import struct {
	// Coefficients are of origin imported; see coordinator.Import.
	Coefficients []proto.Coefficients `json:"coefficients"`
}
