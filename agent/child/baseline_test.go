package child

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

func TestUnlistedMemoryOfADesktopIsNoJob(t *testing.T) {
	drawing := holding(1<<24, 2311)
	drawing.Graphics = true
	for name, c := range map[string]struct {
		sample      probe.Sample
		utilization int
		free        bool
	}{
		"an idle desktop":               {sampleOf(2444, drawing), 4, true},
		"as much without a desktop":     {sampleOf(133), 4, false},
		"a hidden job beside a desktop": {sampleOf(2311+1500, drawing), 4, false},
		"a small one that computes":     {sampleOf(2311+700, drawing), 90, false},
	} {
		if err := checkCardIsFree(c.sample, c.utilization); (err == nil) != c.free {
			t.Errorf("%s: %v", name, err)
		}
	}

	var e proto.Evidence
	card := &scriptedCard{samples: []probe.Sample{sampleOf(2444, drawing)}}
	newSampler(card, 0, Timing{}.withDefaults()).countUnlisted(t.Context(), &e)
	if e.Neighbours != 0 {
		t.Error("the desktop's unlisted memory counts as one more neighbour")
	}
}
