package child

import (
	"cmp"
	"testing"

	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

// endedRun returns the sampler of a run before and after which the card looked like this.
func endedRun(before, after probe.Sample) *sampler {
	return &sampler{before: &before, after: &after}
}

func TestSizesFromTheWholeCardsUse(t *testing.T) {
	const mib = proto.MiB
	for name, c := range map[string]struct {
		before, after, fell proto.Bytes
		// peak is what remains of a reading of 2,000 MiB, or 0.
		peak proto.Bytes
	}{
		"an empty card":                {4, 30, 0, 2000},
		"a job that frees its own":     {4, 4, 300, 2000},
		"a quiet desktop":              {1200, 1204, 0, 2000},
		"one frame":                    {1200, 1168, 0, 2032},
		"one frame, and back":          {1200, 1200, 32, 2032},
		"it shrinks":                   {1200, 800, 0, 0},
		"it grows":                     {1200, 1700, 0, 0},
		"it shrinks, and grows again":  {1200, 1200, 400, 0},
		"it appears during the run":    {4, 500, 0, 0},
		"it disappears during the run": {500, 4, 0, 0},
	} {
		e := proto.Evidence{Meters: proto.Meters{ProcessPeak: new(2000 * mib), Context: new(600 * mib)}}
		s := endedRun(sampleOf(c.before), sampleOf(c.after))
		s.checkSizes(proto.Task{Kind: proto.TaskRecord}, &e, new(int64(c.fell*mib)))
		peak := *cmp.Or(e.Meters.ProcessPeak, new(proto.Bytes))
		if peak != c.peak*mib || (e.Meters.Context != nil) != (c.peak == 2000) {
			t.Errorf("%s: a peak of %s, and %+v", name, peak, e.Meters)
		}
	}
}

func TestSizeOfACommandIncludesTheKnownContext(t *testing.T) {
	const mib = proto.MiB
	for read, want := range map[proto.Bytes]proto.Bytes{900: 1614, 1264: 1614, 1700: 1700} {
		m := proto.Meters{ProcessPeak: new(read * mib), PeakReserved: new(1000 * mib)}
		addMissingContext(&m, 614*mib)
		if *m.ProcessPeak != want*mib {
			t.Errorf("a reading of %d MiB became %s", read, *m.ProcessPeak)
		}
	}
}

func TestDisplayIsToldFromAJob(t *testing.T) {
	drawing := holding(1<<24, 1100)
	drawing.Graphics = true
	underWSL := sampleOf(2500)
	underWSL.WSL = true
	for name, c := range map[string]struct {
		sample  probe.Sample
		display proto.Bytes
	}{
		"an empty card":     {sampleOf(4), 0},
		"a desktop":         {sampleOf(1200, drawing), 1200},
		"a job beside it":   {sampleOf(2200, drawing, holding(1<<24+1, 1000)), 0},
		"a hidden job":      {sampleOf(2500), 0},
		"Windows' programs": {underWSL, 2500},
	} {
		room := endedRun(c.sample, c.sample).describeRoom()
		if room.Display != c.display*proto.MiB || room.Spills != c.sample.WSL {
			t.Errorf("%s: %+v", name, room)
		}
	}
}
