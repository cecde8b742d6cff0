package api

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestAnItemWithoutANumberSaysRevision0(t *testing.T) {
	text, err := json.Marshal(CoefficientList{Coefficients: []proto.Coefficients{{}}})
	if err != nil || !strings.Contains(string(text), `"revision":0}],`) {
		t.Errorf("%s, %v", text, err)
	}
}
