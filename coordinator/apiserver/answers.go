package apiserver

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/api"
)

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
			return nil, api.NewProblem(http.StatusBadRequest, api.CodeBadRequest,
				fmt.Sprintf("%s must be KEY=VALUE, not %q", parameter, text))
		}
		out[name] = value
	}
	return out, nil
}
