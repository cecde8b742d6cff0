package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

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

// CoefficientQuery filters coefficients; an empty field matches all. It is
// exported for huma, which reads embedded parameters of exported types alone.
type CoefficientQuery struct {
	GPU       string `query:"gpu" doc:"the card, also by a short name, like H200 or RTX 5090"`
	Driver    string `query:"driver" doc:"a version; for coefficients also all, or versions between commas, for formulas that are safe under each"`
	Workload  string `query:"workload"`
	Origin    string `query:"origin" enum:"measured,simulated,imported"`
	QuotaKind string `query:"quota_kind" enum:"allocator,process,device"`
}

// noEnv is the value of the parameter env for a job that sets no variables.
const noEnv = "none"

// isPlainEnv reports whether the values of the parameter env name no variable.
func isPlainEnv(texts []string) bool {
	return len(texts) == 0 || slices.Equal(texts, []string{noEnv}) || slices.Equal(texts, []string{""})
}

// parseEnv reads the parameter env.
func parseEnv(texts []string) (map[string]string, error) {
	if isPlainEnv(texts) {
		return map[string]string{}, nil
	}
	return pairs("env", texts)
}

// pairs reads KEY=VALUE pairs; a value may hold anything.
func pairs(parameter string, texts []string) (map[string]string, error) {
	out := map[string]string{}
	for _, text := range texts {
		name, value, ok := strings.Cut(text, "=")
		if !ok || name == "" {
			return nil, problem(http.StatusBadRequest, CodeBadRequest, fmt.Sprintf("%s must be KEY=VALUE, not %q", parameter, text))
		}
		out[name] = value
	}
	return out, nil
}
