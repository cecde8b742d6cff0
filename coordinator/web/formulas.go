package web

import (
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/advice/jobspec"
	"github.com/oomfleet/oomfleet/proto"
)

// formula is one item of a group's coefficients, with the command that pulls this revision of it.
type formula struct {
	proto.Coefficients
	Sum, Curl string
}

// listFormulas returns the formulas of the group with this key, the cap and reserve first.
func listFormulas(r *http.Request, all []proto.Coefficients, key string) []formula {
	var limits, peaks []formula
	for _, c := range all {
		if groupKey(c) != key {
			continue
		}
		if f := (formula{c, formatSum(c.Terms), formatCurl(r, c)}); c.IsLimit() {
			limits = append(limits, f)
		} else {
			peaks = append(peaks, f)
		}
	}
	return slices.Concat(limits, peaks)
}

// formatSum writes the terms in bytes, with the constant ones added up. It rounds up, so that a cap copied from the page is never too low.
func formatSum(terms []proto.Term) string {
	variables := map[string]string{"BL": "B·L", "BL2": "B·L²", "BL3": "B·L³", "CL": "L", "CL2": "L²"}
	constant, parts := 0.0, []string{""}
	for _, t := range terms {
		if variable, varies := variables[t.Name]; !varies {
			constant += t.Value
		} else if t.Value != 0 {
			parts = append(parts, strconv.FormatFloat(math.Ceil(t.Value*1000)/1000, 'f', 3, 64)+"·"+variable)
		}
	}
	parts[0] = fmt.Sprintf("%.0f", math.Ceil(constant))
	return strings.Join(parts, " + ")
}

func formatCurl(r *http.Request, c proto.Coefficients) string {
	query := api.PinQuery(c)
	query.Set("compact", "true")
	command, scheme := "curl -s ", "http"
	if r.TLS != nil {
		command, scheme = command+`--cacert "$OOMFLEET_CA" `, "https"
	}
	if !tokenOf(r).Empty() {
		command += `-H "Authorization: Bearer $(cat "$OOMFLEET_TOKEN_FILE")" `
	}
	return command + jobspec.QuoteShell(scheme+"://"+r.Host+"/v1/coefficients?"+query.Encode())
}
