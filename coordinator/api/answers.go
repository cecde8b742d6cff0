package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// CoefficientList is the answer of the coefficients.
type CoefficientList struct {
	Coefficients []proto.Coefficients `json:"coefficients"`
	// Fit is that of the one job which /v1/formula answers for. Other routes leave it out.
	Fit *proto.Fit `json:"fit,omitempty"`
	// Trusted and Reasons sum up those of the caps and reserves. A list without any is not trusted.
	Trusted bool           `json:"trusted" doc:"whether a job can rely on every piece; if not, reasons says why"`
	Reasons []proto.Reason `json:"reasons"`
	// LeftOut names the pieces that match, but are not trusted.
	LeftOut []LeftOut `json:"left_out,omitempty"`
	// Missing lists the groups that lack a formula, and says why an answer is empty.
	Missing    []proto.MissingFormula `json:"missing,omitempty"`
	TooLow     []TooLow               `json:"too_low,omitempty" doc:"the pinned caps and reserves that are lower than a size is known to need"`
	NotCovered []string               `json:"not_covered,omitempty" doc:"sentences that name the GPUs on which these formulas may be too low"`
	// NotCoveredGPUs lists the same GPUs for programs.
	NotCoveredGPUs []proto.UncoveredGPU `json:"not_covered_gpus,omitempty"`
	// Notes repeat both lists, and say which offline GPUs keep a driver in an answer for all drivers, and at which
	// sizes one job's formula is unchecked.
	Notes []string `json:"notes,omitempty"`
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

// WarningList returns all the warnings of an answer, also if it comes from a coordinator that sends no reasons.
func (l CoefficientList) WarningList() warning.List {
	stale := quota.Stamp(l.Position).Staleness()
	if l.Reasons != nil {
		return warning.FromReasons(l.Reasons).With(stale)
	}
	// A piece of one size is a swept cell, which older releases called untested all the same.
	hasManySizes := func(c proto.Coefficients) bool { return formulaset.Sizes{c.Domain}.Count() > 1 }
	ranges := lists.Keep(l.Coefficients, hasManySizes)
	all := formulaset.Set(ranges).Warnings().With(stale)
	for _, message := range l.NotCovered {
		all = all.With(warning.New(warning.NotCovered, message))
	}
	for _, low := range l.TooLow {
		all = all.With(warning.New(warning.TooLow, low.Message))
	}
	return all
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
