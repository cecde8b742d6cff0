package predict

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// No fit ends here. The group of the second driver waits, since it can reuse the first one's replays.
func TestSlowFitHoldsUpNoOtherSettings(t *testing.T) {
	var fits []plan.Fit
	for _, g := range []proto.Group{{Driver: "1"}, {Driver: "2"}, {Driver: "1", ChunkSize: 64}, {Driver: "1", Env: map[string]string{"A": "b"}}} {
		fits = append(fits, plan.Fit{Key: registry.KeyOf(proto.Coefficients{Group: g}), Group: g, Inputs: "cells"})
	}
	term := newBench(t).predictor().Begin(func(func()) {})
	term.Start(t.Context(), plan.Agenda{Predict: slices.Values([]plan.Replay{}), Build: slices.Values([]plan.Build{}), Fit: slices.Values(fits)})
	for i, want := range []bool{true, false, true, true} {
		if started := term.fitted[fits[i].Key] != ""; started != want {
			t.Errorf("%+v has started: %t", fits[i].Group, started)
		}
	}
}
