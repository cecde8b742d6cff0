//go:build long

package oracle

import (
	"encoding/json"
	"net/http"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
)

func TestTheOracleDrawsFromEveryWriteOperation(t *testing.T) {
	var document struct {
		Paths map[string]map[string]struct{ OperationID string }
	}
	r := toyfleet.NewToyRig(t)
	response, err := http.Get(serve(r) + "/openapi.json")
	r.Must(err)
	defer response.Body.Close()
	r.Must(json.NewDecoder(response.Body).Decode(&document))
	var writes []string
	for _, methods := range document.Paths {
		for method, operation := range methods {
			if method != "get" {
				writes = append(writes, operation.OperationID)
			}
		}
	}
	slices.Sort(writes)
	if drawn := slices.Sorted(slices.Values(listOperations())); !slices.Equal(drawn, writes) {
		t.Errorf("the API writes with\n%q\nand operatorActions has\n%q", writes, drawn)
	}
}
