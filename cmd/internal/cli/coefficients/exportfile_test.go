package coefficients

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/cli/tablefit"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/proto"
)

func TestExportKnowsItsOwnFiles(t *testing.T) {
	pieces := []proto.Coefficients{{Target: proto.TargetCap, Terms: []proto.Term{{Name: "fixed", Value: 1}}}}
	var asJSON, ofNothing, asCSV bytes.Buffer
	err := errors.Join(cli.WriteJSON(&asJSON, tablefit.Document{Coefficients: pieces}),
		cli.WriteJSON(&ofNothing, tablefit.Document{}),
		writeCoefficientCSV(&asCSV, api.CoefficientList{Coefficients: pieces}))
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{
		asJSON.String(): true, ofNothing.String(): true, asCSV.String(): true,
		"my only copy\n":                        false,
		"seq_len,batch,peak\n128,1,9000\n":      false,
		`{"learning_rate": 0.1}`:                false,
		`{"coefficients": [0.5, 2]}`:            false,
		`{"coefficients": [{"name": "slope"}]}`: false,
	} {
		if got := exportFile.Is(io.NewSectionReader(strings.NewReader(text), 0, int64(len(text)))); got != want {
			t.Errorf("%.60q: got %v", text, got)
		}
	}
}
