package api

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/internal/fleet/metric"
	"github.com/oomfleet/oomfleet/proto"
)

func TestLowPinsNameTheirTokensUntilTheyMoveOn(t *testing.T) {
	pins, now := lowPins{reads: metric.Counter("reads", "")}, time.Now()
	good := CoefficientList{Coefficients: []proto.Coefficients{{Target: proto.TargetReserve}}}
	piece := formulaset.Warn(good.Coefficients[0], warning.New(warning.TooLow, "take 2"))
	low := CoefficientList{
		Coefficients: []proto.Coefficients{piece},
		TooLow:       []TooLow{{Bytes: proto.MiB, Message: "take 2"}},
	}
	pins.note("slurm", low, true, now)
	pins.note("slurm", good, false, now)
	pins.note("other", good, true, now)
	if found := pins.findings(now); len(found) != 1 || !strings.Contains(found[0].Message, "the token slurm") {
		t.Errorf("after a read: %+v", found)
	}
	if pins.note("slurm", good, true, now); len(pins.findings(now)) > 0 {
		t.Errorf("after moving on: %+v", pins.findings(now))
	}
	for i := range 2 * mostLowPins {
		pins.note(fmt.Sprint("token-", i), low, true, now)
	}
	if many, later := len(pins.findings(now)), len(pins.findings(now.Add(2*lowPinKept))); many != mostLowPins || later > 0 {
		t.Errorf("%d findings, and later %d", many, later)
	}
}

func TestAnItemWithoutANumberSaysRevision0(t *testing.T) {
	text, err := json.Marshal(CoefficientList{Coefficients: []proto.Coefficients{{}}, Notes: []string{"n"}})
	if err != nil || !strings.Contains(string(text), `"revision":0}],`) {
		t.Errorf("%s, %v", text, err)
	}
}
