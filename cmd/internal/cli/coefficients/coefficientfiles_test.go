package coefficients

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/test/paramtest"
	"github.com/oomfleet/oomfleet/proto"
)

func TestTheCSVHasTheFitAndSaysWhichRowsAreTrusted(t *testing.T) {
	const stored = `{"fit": {"domain": {"seq_len": [1, 9], "batch": [1, 1]},
		"phases": [{"terms": [{"bytes": 100}, {"bytes": 55, "batch_power": 1, "length_power": 1}]}]}}`
	terms := []proto.Term{{Name: "BL", Value: 52}}
	untested := []proto.Reason{{Code: "untested", Level: proto.LevelUnchecked, Message: "no run"}}
	answer := api.CoefficientList{Reasons: untested, Coefficients: []proto.Coefficients{
		{Target: "allocated", Terms: terms, Model: json.RawMessage(stored)},
		{Target: proto.TargetCap, Terms: terms, Trusted: new(true)},
		{Target: proto.TargetReserve, Terms: terms, Trusted: new(false), Reasons: untested},
	}}
	var text bytes.Buffer
	if err := writeCoefficientCSV(&text, answer); err != nil {
		t.Fatal(err)
	}
	rows, err := csv.NewReader(&text).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	target := slices.Index(rows[0], "target")
	var got []string
	for _, row := range rows {
		got = append(got, row[target]+" "+row[target+1]+" "+row[target+2]+" "+row[len(row)-1])
	}
	want := []string{"target term value trusted",
		"allocated weights 100 false", "allocated BL 55 false", "cap BL 52 true", "reserve BL 52 false"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestAParameterStaysTextInTheCSV(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := paramtest.Workload().Draw(t, "workload")
		formula := proto.Coefficients{Group: proto.Group{Workload: w}, Terms: []proto.Term{{Name: "fixed"}}}
		var text bytes.Buffer
		answer := api.CoefficientList{Coefficients: []proto.Coefficients{formula}}
		if err := writeCoefficientCSV(&text, answer); err != nil {
			t.Fatal(err)
		}
		rows, err := csv.NewReader(&text).ReadAll()
		if err != nil || len(rows) != 2 || slices.ContainsFunc(rows[1], paramtest.IsFormula) {
			t.Fatalf("got %q, %v", rows, err)
		}
		if got := rows[1][slices.Index(rows[0], "params")]; got != proto.EnvString(w.Params) {
			t.Fatalf("the parameters are %q", got)
		}
	})
}
