package child

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/recorder"
)

func TestOnlyARunThatPassesTellsItsWeights(t *testing.T) {
	weights := new(int64(300))
	for name, c := range map[string]struct {
		device          recorder.Device
		endsWell, tells bool
	}{
		"passes":          {recorder.Device{Weights: weights}, true, true},
		"fails":           {recorder.Device{Weights: weights}, false, false},
		"catches its OOM": {recorder.Device{Weights: weights, OOMs: 1, RaisedOOMs: new(int64(1))}, true, false},
	} {
		var seen observed
		takeReport(&seen, recorder.Report{Devices: []recorder.Device{c.device}}, c.endsWell)
		if got := seen.Evidence.Meters.Weights; (got != nil) != c.tells {
			t.Errorf("a run that %s has the weights %v", name, got)
		}
		if got := seen.Evidence.Meters.WeightsMethod; (got == weightsMethod) != c.tells {
			t.Errorf("a run that %s has counted them by method %d", name, got)
		}
	}
}
