package apiserver_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/formula"
	"github.com/oomfleet/oomfleet/proto"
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
	const piece = `"group": {"driver": "1"}, "target": "reserve", "revision": 1, ` +
		`"terms": [{"name": "fixed", "value": 900}], "domain": {"seq_len": [1, 100], "batch": [1, 2]}, `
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
		measured  = `"origin": "measured", `
		simulated = `"origin": "simulated", `
	)
	for name, test := range map[string]struct {
		whole  string
		fields []string
		passes bool
	}{
		"trusted and measured": {present, []string{measured + onlyANote}, true},
		"simulated":            {present, []string{simulated + onlyANote}, false},
		"imported":             {present, []string{`"origin": "imported", ` + onlyANote}, false},
		"untested":             {present, []string{measured + untestedReason}, false},
		"from another card":    {present, []string{measured + otherCard}, false},
		"old":                  {present + `, "age_seconds": 60`, []string{measured + onlyANote}, false},
		"without a reason":     {present, []string{measured + `"trusted": false`}, false},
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

func TestProductionPassesOverOtherOriginsBesideAMeasurement(t *testing.T) {
	c := newCluster(t)
	c.commitLike(400, withOrigin(proto.OriginSimulated))
	c.commitLike(500, withOrigin(proto.OriginImported))
	c.commitLike(900, withOrigin(proto.OriginMeasured))
	server := c.serve("n1", nil).URL
	checkBothClients(t, server, []formulaCase{
		{formula.Query{Production: true}, "900 900"},
		{formula.Query{}, "900 900"},
	})
}

func TestBothClientsRefuseAPeakForProduction(t *testing.T) {
	server := serveTwoPhases(t)
	client := formula.Client{Servers: server, Log: slog.New(slog.DiscardHandler)}
	if _, err := client.Fetch(t.Context(), formula.Query{Target: "allocated"}); err != nil {
		t.Errorf("without production, Go gives %v", err)
	}
	_, err := client.Fetch(t.Context(), formula.Query{Target: "allocated", Production: true})
	if !errors.Is(err, formula.ErrNotForProduction) {
		t.Errorf("Go gives %v", err)
	}
	calls := []string{"oomfleet.Fleet(sys.argv[1]).formula('allocated')", "fleet.formula('allocated')"}
	if got := runForEach(t, askForProduction, server, calls); got[0] != "passes" || got[1] != "not_for_production" {
		t.Errorf("Python gives %q", got)
	}
}

// A verdict that nothing fits turns jobs away, and only the coordinator knows what it rests on.
func TestPythonDoesNotPassOnAnUntrustedVerdictForProduction(t *testing.T) {
	c, _ := measuredFleet(t)
	calls := []string{
		"fleet.max_seq_len(2 << 20)",
		"oomfleet.Fleet(sys.argv[1], allow_untrusted=True).max_seq_len(2 << 20)",
	}
	for name, wrap := range listCoordinators() {
		got := runForEach(t, askForProduction, c.serve("n1", wrap).URL, calls)
		if got[0] != "not_for_production" || got[1] != "nothing_fits" {
			t.Errorf("%s: Python gives %q", name, got)
		}
	}
}

// The answers lack the deprecated fields not_covered and too_low, and have a code that no release knows.
func TestStrictGoesByTheLevelsOfTheReasons(t *testing.T) {
	const (
		measured = `"origin": "measured", `
		unsafe   = `"reasons": [{"code": "melted", "level": "unsafe", "message": "it has melted"}]`
	)
	refusing := serveAll(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"code": "not_for_production", "message": "no", `+unsafe+`}`, http.StatusUnprocessableEntity)
	}))
	unsafeAnswer := serveAnswer(t, `"reasons": []`, measured+`"trusted": false, `+unsafe)
	untested := serveAnswer(t, `"reasons": []`, measured+untestedReason)
	strict := formula.Query{Strict: true}
	both := formula.Query{Strict: true, AllowUntrusted: true}
	checkBothClients(t, refusing, []formulaCase{
		{strict, "too_low melted"},
		{formula.Query{}, "not_for_production melted"},
	})
	checkBothClients(t, unsafeAnswer, []formulaCase{
		{strict, "too_low melted"},
		{both, "too_low melted"},
		{formula.Query{AllowUntrusted: true}, "900 900 untrusted"},
	})
	checkBothClients(t, untested, []formulaCase{{strict, "not_for_production untested"}, {both, "900 900 untrusted"}})

	const fleet = "oomfleet.Fleet(sys.argv[1], strict=True, allow_untrusted=True)."
	calls := []string{fleet + "quota(1)", fleet + "max_seq_len()", fleet + "coefficients()"}
	for server, want := range map[string]string{refusing: "too_low", unsafeAnswer: "too_low", untested: "passes"} {
		for i, got := range runForEach(t, askForProduction, server, calls) {
			if got != want {
				t.Errorf("%s gives %s, want %s", calls[i], got, want)
			}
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
