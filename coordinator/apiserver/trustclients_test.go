package apiserver_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/formula"
)

// formulaCase is a query, and what each client must make of it. For a formula, that is its values at length 64 and
// batches 1 and 2, and then "untrusted" if it is. For a refusal, it is the code, those of its doubts, and the revision
// to take.
type formulaCase struct {
	query formula.Query
	want  string
}

const describeFormulasInPython = `
import json, sys, oomfleet

def evaluate(formula, batch):
    try:
        return formula.bytes(64, batch)
    except oomfleet.Refused as e:
        return e.code

for q in map(json.loads, sys.argv[2:]):
    fleet = oomfleet.Fleet(sys.argv[1], strict=q["Strict"], production=q["Production"],
                           allow_untrusted=q["AllowUntrusted"])
    try:
        f = fleet.formula(gpu=q["GPU"] or None, origin=q["Origin"] or None, revision=q["Revision"] or None)
        print(evaluate(f, 1), evaluate(f, 2), *([] if f.trusted else ["untrusted"]))
    except oomfleet.Refused as e:
        print(e.code, *(r["code"] for r in e.reasons), *(f"take {low['take_revision']}" for low in e.too_low))
`

func checkBothClients(t *testing.T, servers string, cases []formulaCase) {
	t.Helper()
	var queries []string
	for _, c := range cases {
		text, err := json.Marshal(c.query)
		if err != nil {
			t.Fatal(err)
		}
		queries = append(queries, string(text))
	}
	inPython := runForEach(t, describeFormulasInPython, servers, queries)
	client := formula.Client{Servers: servers, Log: slog.New(slog.DiscardHandler)}
	for i, c := range cases {
		inGo := describeFormula(client.Fetch(t.Context(), c.query))
		if inGo != c.want || inPython[i] != c.want {
			t.Errorf("%+v: Go gives %q and Python %q, want %q", c.query, inGo, inPython[i], c.want)
		}
	}
}

// runForEach returns the line that a Python script prints for each question.
func runForEach(t *testing.T, script, servers string, questions []string) []string {
	t.Helper()
	out, err := python(t, append([]string{"-W", "ignore", "-c", script, servers}, questions...)...).Output()
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	if err != nil || len(lines) != len(questions) {
		t.Fatalf("Python prints %q: %v", out, err)
	}
	return lines
}

func describeFormula(f formula.Formula, err error) string {
	if err != nil {
		return describeRefusal(err)
	}
	var words []string
	for _, batch := range []int{1, 2} {
		if bytes, err := f.Bytes(64, batch); err == nil {
			words = append(words, fmt.Sprint(bytes))
		} else {
			words = append(words, nameError(err))
		}
	}
	if !f.Trusted {
		words = append(words, "untrusted")
	}
	return strings.Join(words, " ")
}

func describeRefusal(err error) string {
	text := nameError(err)
	refusal, isUntrusted := errors.AsType[*formula.UntrustedError](err)
	if !isUntrusted {
		return text
	}
	for _, reason := range refusal.Reasons {
		text += " " + reason.Code
	}
	if refusal.TooLow != nil {
		text += fmt.Sprint(" take ", refusal.TooLow.Take)
	}
	return text
}

// nameError returns the code that the Python client has for an error of the Go client.
func nameError(err error) string {
	switch {
	case errors.Is(err, formula.ErrTooLow):
		return "too_low"
	case errors.Is(err, formula.ErrNotForProduction):
		return "not_for_production"
	case errors.Is(err, formula.ErrAmbiguous):
		return "ambiguous"
	case errors.Is(err, formula.ErrOutsideDomain):
		return "outside_domain"
	}
	return err.Error()
}

// quotaCase has the parameters of /v1/quota, and "trusted", "estimate" or the code of the refusal.
type quotaCase struct{ query, want string }

const describeQuotasInPython = `
import sys, urllib.parse, oomfleet
for text in sys.argv[2:]:
    query = {name: value == "true" or value for name, value in urllib.parse.parse_qsl(text)}
    options = {name: query.pop(name, False) for name in ("production", "allow_untrusted")}
    try:
        print("trusted" if oomfleet.Fleet(sys.argv[1], **options).quota(**query)["trusted"] else "estimate")
    except oomfleet.Refused as e:
        print(e.code)
`

func checkQuotaClients(t *testing.T, server string, cases []quotaCase) {
	t.Helper()
	var queries []string
	for _, c := range cases {
		queries = append(queries, c.query)
	}
	inPython := runForEach(t, describeQuotasInPython, server, queries)
	client, err := api.NewClient(server)
	if err != nil {
		t.Fatal(err)
	}
	for i, c := range cases {
		inGo := describeQuota(client.Quota(t.Context(), query(t, c.query)))
		if inGo != c.want || inPython[i] != c.want {
			t.Errorf("%s: Go gives %q and Python %q, want %q", c.query, inGo, inPython[i], c.want)
		}
	}
}

func describeQuota(quota api.Recommendation, err error) string {
	refusal, isRefusal := errors.AsType[*api.Problem](err)
	switch {
	case isRefusal:
		return refusal.Code
	case err != nil:
		return err.Error()
	case quota.Trusted:
		return "trusted"
	}
	return "estimate"
}
