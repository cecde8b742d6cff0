package api

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// CoefficientList is the answer of the coefficients.
type CoefficientList struct {
	Coefficients []proto.Coefficients `json:"coefficients"`
	// Missing lists the groups that lack a formula, and says why an answer is empty.
	Missing []proto.MissingFormula `json:"missing,omitempty"`
	// Notes say which offline GPUs keep a driver in an answer for all drivers. The ETag does not depend on them.
	Notes []string `json:"notes,omitempty"`
	Position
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
