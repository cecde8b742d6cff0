//go:build nightly

package schedulertest

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"
)

// panelQueries returns the dashboard's queries over its time range, by their legend.
func panelQueries(t *testing.T) map[string]string {
	text, err := os.ReadFile("../../../../deploy/grafana/oomfleet.json")
	check(t, err)
	var dashboard struct {
		Panels []struct {
			Targets []struct{ Expr, LegendFormat string }
		}
	}
	check(t, json.Unmarshal(text, &dashboard))
	queries := map[string]string{}
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			if strings.Contains(target.Expr, "$__range") {
				queries[target.LegendFormat] = strings.ReplaceAll(target.Expr, "$__range", "1h")
			}
		}
	}
	return queries
}

// sum adds up the result of a query.
func (f *monitoredFleet) sum(t *testing.T, query string) (total float64) {
	var answer struct {
		Data struct{ Result []struct{ Value [2]any } }
	}
	check(t, json.Unmarshal(f.get(t, "http://"+f.prometheus+"/api/v1/query?query="+url.QueryEscape(query)), &answer))
	for _, series := range answer.Data.Result {
		value, err := strconv.ParseFloat(fmt.Sprint(series.Value[1]), 64)
		check(t, err)
		total += value
	}
	return total
}

// showsSavings reports two jobs and asks one question in vain. Neither job dies, which would raise an alert.
func (f *monitoredFleet) showsSavings(t *testing.T) {
	const report = `{"question": {"workload": "esmfold", "seq_len": 384, "batch": 1}, "outcome": %q, "cap_bytes": %d,
		"peak_allocated_bytes": %d, "reserve_bytes": %d, "card_bytes": %d, "duration_seconds": %d}`
	const gib = 1 << 30
	for outcome, hours := range map[string]int{"passed": 2, "failed": 1} {
		body := fmt.Sprintf(report, outcome, 11*gib, 9*gib, 12*gib, 140*gib, hours*3600)
		contains(t, string(f.send(t, http.MethodPost, f.servers[1]+"/v1/reports", body)), "counted")
	}
	f.get(t, f.servers[2]+"/v1/quota?seq_len=1&workload=unswept")
	want := map[string]float64{"{{workload}} {{token}}": 0, "{{workload}} {{reason}}": 1}
	for _, label := range []string{"{{workload}}: ", "{{token}}: "} {
		want[label+"whole cards"] = 420
		want[label+"reserves"] = 36
		want[label+"tensors"] = 27
	}
	eventually(t, 5*time.Minute, func() string {
		queries := panelQueries(t)
		for legend, sum := range want {
			// increase() extrapolates to the present, by less as the series grows.
			if got := f.sum(t, queries[legend]); math.Abs(got-sum) > 0.02*sum {
				return fmt.Sprintf("%s is %g, want %g", queries[legend], got, sum)
			}
		}
		return ""
	})
}
