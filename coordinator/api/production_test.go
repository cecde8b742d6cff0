package api_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/formula"
)

// askForProduction prints what a call gives with the option production.
const askForProduction = `
import sys, warnings, oomfleet
warnings.simplefilter("ignore")
fleet = oomfleet.Fleet(sys.argv[1], production=True)
for call in sys.argv[2:]:
    try:
        eval(call)
        print("passes")
    except oomfleet.Refused as refusal:
        print(refusal.code)
`

const (
	untestedReason = `"trusted": false, "reasons": [{"code": "untested", "level": "unchecked", "message": "no run"}]`
	otherCard      = `"trusted": false, "reasons": [{"code": "other_card", "level": "unchecked", "message": "a T4"}]`
	onlyANote      = `"trusted": true, "reasons": [{"code": "high_run", "level": "note", "message": "one run"}]`
)

// serveAnswer answers every question with the same quota, or with a formula that has such a piece for each of fields.
func serveAnswer(t *testing.T, whole string, fields ...string) string {
	t.Helper()
	return serveAll(t, answerWith(whole, fields...))
}

func answerWith(whole string, fields ...string) http.HandlerFunc {
	const piece = `"group": {"driver": "1-virtual"}, "target": "reserve", "revision": 1, "terms": [], `
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch r.URL.Path {
		case "/v1/quota":
			fmt.Fprintf(w, `{%s, %s}`, whole, fields[0])
		case "/v1/quota/max-seq-len":
			fmt.Fprintf(w, `{%s, "at": {%s}, "next": {%s}}`, whole, fields[0], untestedReason)
		default:
			fmt.Fprintf(w, `{%s, "coefficients": [{%s%s}]}`, whole, piece, strings.Join(fields, "}, {"+piece))
		}
	}
}

func TestBothClientsPassOnlyTrustedMeasurementsForProduction(t *testing.T) {
	const (
		present   = `"reasons": []`
		older     = `"age_seconds": 0`
		measured  = `"origin": "measured", `
		simulated = `"origin": "simulated", `
	)
	for name, test := range map[string]struct {
		whole  string
		fields []string
		passes bool
	}{
		"trusted and measured":    {present, []string{measured + onlyANote}, true},
		"beside a simulation":     {present, []string{measured + onlyANote, simulated + untestedReason}, true},
		"simulated":               {present, []string{simulated + onlyANote}, false},
		"imported":                {present, []string{`"origin": "imported", ` + onlyANote}, false},
		"untested":                {present, []string{measured + untestedReason}, false},
		"from another card":       {present, []string{measured + otherCard}, false},
		"old":                     {present + `, "age_seconds": 60`, []string{measured + onlyANote}, false},
		"a peak":                  {present, []string{measured + `"trusted": false`}, false},
		"an older release's pass": {older, []string{measured + `"checked": {"verdict": "passed"}`}, true},
		"an older release's miss": {older, []string{measured + `"checked": {"verdict": "missed"}`}, false},
	} {
		server := serveAnswer(t, test.whole, test.fields...)
		client := formula.Client{Servers: server, Log: slog.New(slog.DiscardHandler)}
		_, err := client.Fetch(t.Context(), formula.Query{Production: true})
		if (err == nil) != test.passes || errors.Is(err, formula.ErrNotForProduction) == test.passes {
			t.Errorf("%s: Go gives %v", name, err)
		}
		want := "not_for_production\n"
		if test.passes {
			want = "passes\n"
		}
		calls := []string{"fleet.formula()", "fleet.quota(1)", "fleet.max_seq_len()"}
		got, err := python(t, append([]string{"-c", askForProduction, server}, calls...)...).Output()
		if err != nil || string(got) != strings.Repeat(want, len(calls)) {
			t.Errorf("%s: Python gives %q and %v", name, got, err)
		}
	}
}

// Released clients sent no such parameter, and older coordinators and proxies refuse it.
func TestBothClientsJudgeAnAnswerWithoutAskingForProduction(t *testing.T) {
	for origin, want := range map[string]string{"measured": "passes", "simulated": "not_for_production"} {
		answer := answerWith(`"reasons": []`, `"origin": "`+origin+`", `+onlyANote)
		server := serveAll(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has("production") {
				t.Errorf("a client asks for %s", r.URL)
			}
			answer(w, r)
		}))
		client := formula.Client{Servers: server, Log: slog.New(slog.DiscardHandler)}
		_, err := client.Fetch(t.Context(), formula.Query{Production: true})
		passes := want == "passes"
		if (err == nil) != passes || errors.Is(err, formula.ErrNotForProduction) == passes {
			t.Errorf("%s: Go gives %v", origin, err)
		}
		got, err := python(t, "-c", askForProduction, server, "fleet.formula()", "fleet.quota(1)").Output()
		if err != nil || string(got) != strings.Repeat(want+"\n", 2) {
			t.Errorf("%s: Python gives %q and %v", origin, got, err)
		}
	}
}

func TestPythonDoesNotPassOnAnUnjudgedVerdictForProduction(t *testing.T) {
	const verdict = `{"code": "nothing_fits", "message": "it needs 9 GiB"}`
	for forProduction, want := range map[string]string{
		verdict: "nothing_fits\n",
		`{"code": "bad_request", "message": "unknown query parameter"}`: "not_for_production\n",
	} {
		server := serveAll(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusUnprocessableEntity)
			if r.URL.Query().Has("production") {
				fmt.Fprint(w, forProduction)
			} else {
				fmt.Fprint(w, verdict)
			}
		}))
		got, err := python(t, "-c", askForProduction, server, "fleet.max_seq_len()").Output()
		if err != nil || string(got) != want {
			t.Errorf("after %s, Python gives %q and %v", forProduction, got, err)
		}
	}
}

func TestOneUntrustedPieceFailsAFormulaForProduction(t *testing.T) {
	const measured = `"origin": "measured", `
	server := serveAnswer(t, `"reasons": []`, measured+onlyANote, measured+untestedReason)
	_, err := formula.Client{Servers: server}.Fetch(t.Context(), formula.Query{Production: true})
	if !errors.Is(err, formula.ErrNotForProduction) || !strings.Contains(err.Error(), "no run") {
		t.Errorf("Go gives %v", err)
	}
	got, err := python(t, "-c", askForProduction, server, "fleet.formula()", "fleet.coefficients()").Output()
	if err != nil || string(got) != "not_for_production\nnot_for_production\n" {
		t.Errorf("Python gives %q and %v", got, err)
	}
}

func TestBothClientsWarnOfASimulationThatNobodyAskedFor(t *testing.T) {
	server := serveAnswer(t, `"reasons": []`, `"origin": "simulated", `+onlyANote)
	for origin, want := range map[string]string{"": "is simulated", "simulated": ""} {
		var logged bytes.Buffer
		client := formula.Client{Servers: server, Log: slog.New(slog.NewTextHandler(&logged, nil))}
		_, err := client.Fetch(t.Context(), formula.Query{Driver: "all", Origin: origin, Strict: true})
		if err != nil || !hasOnlyIfWanted(logged.String(), want) {
			t.Errorf("with the origin %q, Go logs %q and gives %v", origin, &logged, err)
		}
		for _, method := range []string{"formula(", "coefficients(", "quota(1, "} {
			call := fmt.Sprintf("fleet.%sdriver='all', origin=%q or None)", method, origin)
			if got := warningsInPython(t, server, call); !hasOnlyIfWanted(got, want) {
				t.Errorf("%s warns %q", call, got)
			}
		}
	}
}
