//go:build long

package coordinator_test

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/internal/advice/warning"
)

func TestTheOracleDrawsFromEveryWriteOperation(t *testing.T) {
	var document struct {
		Paths map[string]map[string]struct{ OperationID string }
	}
	anyFleet := coordinator.NewReasonFleet(t, warning.Untested)
	readers{t: t, server: serve(t, anyFleet)}.get("/openapi.json", nil, &document)
	var writes []string
	for _, methods := range document.Paths {
		for method, operation := range methods {
			if method != "get" {
				writes = append(writes, operation.OperationID)
			}
		}
	}
	slices.Sort(writes)
	if drawn := slices.Sorted(slices.Values(coordinator.OracleOperations())); !slices.Equal(drawn, writes) {
		t.Errorf("the API writes with\n%q\nand operatorActions has\n%q", writes, drawn)
	}
}
