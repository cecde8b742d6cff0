package formulaset

import (
	"encoding/json"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestWithoutNeedsGivesTheModelBack(t *testing.T) {
	model, err := json.Marshal(proto.LimitModel{Inputs: `,"needs":`, Checked: &proto.Checked{Runs: 3}, Draft: true})
	if err != nil {
		t.Fatal(err)
	}
	survey := Survey{Needs: []Need{{Size: Size{SeqLen: 64, Batch: 1}, Bytes: proto.GiB}}, IsNewerThanFit: true}
	stored, err := Set{{Target: proto.TargetCap, Model: model}}.WithNeeds(survey)
	if err != nil {
		t.Fatal(err)
	}
	if got := WithoutNeeds(stored[0]).Model; string(got) != string(model) {
		t.Errorf("the model is %s, want %s", got, model)
	}
	if len(stored.ReadSurvey().Needs) != 1 {
		t.Errorf("the stored model has become %s", stored[0].Model)
	}
}
