package formulalookup

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

func TestLowPinsNameTheirTokensUntilTheyMoveOn(t *testing.T) {
	var pins LowPins
	now := time.Now()
	good := Result{Coefficients: []proto.Coefficients{{Target: proto.TargetReserve}}}
	piece := formulaset.Warn(good.Coefficients[0], warning.New(warning.TooLow, "take 2"))
	low := Result{
		Coefficients: []proto.Coefficients{piece},
		TooLow:       []TooLow{{Bytes: proto.MiB, Message: "take 2"}},
	}
	pins.Note("slurm", low, true, now)
	pins.Note("slurm", good, false, now)
	pins.Note("other", good, true, now)
	if found := pins.Findings(now); len(found) != 1 || !strings.Contains(found[0].Message, "the token slurm") {
		t.Errorf("after a read: %+v", found)
	}
	pins.Note("slurm", good, true, now)
	if len(pins.Findings(now)) > 0 {
		t.Errorf("after moving on: %+v", pins.Findings(now))
	}
	for i := range 2 * mostLowPins {
		pins.Note(fmt.Sprint("token-", i), low, true, now)
	}
	many := len(pins.Findings(now))
	later := len(pins.Findings(now.Add(2 * lowPinKept)))
	if many != mostLowPins || later > 0 {
		t.Errorf("%d findings, and later %d", many, later)
	}
}
