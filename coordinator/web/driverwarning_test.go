package web

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

func TestFormulasWarnOnceOfEachUnmeasuredDriver(t *testing.T) {
	lacks := func(driver string) proto.MissingFormula {
		group := proto.Group{Driver: driver}
		return proto.MissingFormula{Group: group, Reason: string(answer.UnknownDriver), Message: driver}
	}
	list := api.CoefficientList{
		Missing: []proto.MissingFormula{lacks("590.44"), lacks("591.1")},
		Reasons: warning.List{warning.New(warning.NotCovered, "590.44")}.Reasons(),
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if err := json.NewEncoder(w).Encode(list); err != nil {
			t.Error(err)
		}
	}))
	defer server.Close()
	client, err := api.NewClient(server.URL)
	if err != nil {
		t.Fatal(err)
	}

	page := coefficientsData{Chosen: &fitted{}}
	request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/coefficients", http.NoBody)
	if err := page.askAboutChosen(request, client); err != nil {
		t.Fatal(err)
	}
	if len(page.Uncovered.Sentences) != 1 || len(page.Warnings) != 1 || page.Warnings[0] != "591.1" {
		t.Errorf("got %q and %q, want one warning for each driver", page.Uncovered.Sentences, page.Warnings)
	}
}
