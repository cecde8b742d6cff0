package diff

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// uncertify makes the first cells of a sweep predicted ones.
func uncertify(r proto.Report, cells int) proto.Report {
	for i := range cells {
		r.Cells[i].State = proto.CellPredicted
	}
	r.Counts.Certified -= cells
	r.Counts.Predicted += cells
	return r
}

func TestEqualRecordingsAreNeverInconclusive(t *testing.T) {
	for cells := 1; cells <= len(lengths()); cells++ {
		for uncertified := range cells + 1 {
			before := uncertify(sweep("a", "580", 600*mib, lengths()[:cells]...), uncertified)
			after := uncertify(sweep("b", "590", 600*mib, lengths()[:cells]...), uncertified)
			d := compared(t, before, after, Options{})
			if d.Verdict != proto.VerdictSame || d.Counts != (Counts{Same: cells}) || len(d.Repeat) > 0 {
				t.Errorf("%d cells, %d of them uncertified: %s, %+v", cells, uncertified, d.Summary, d.Counts)
			}
		}
	}
}

func TestAnEditThatChangesCellsUnevenlyIsNoNoise(t *testing.T) {
	before := uncertify(sweep("a", "580", 600*mib, 128, 192, 256), 3)
	after := uncertify(sweep("b", "580", 600*mib, 128, 192, 256), 3)
	for i, more := range []proto.Bytes{100 * mib, 900 * mib, 0} {
		c := &after.Cells[i]
		c.Workload = c.Workload.WithJobVersion("edited")
		c.Boundary.Boundary += more
		c.Recordings[0].PeakAllocated += more
		c.Recordings[0].PeakReserved += more
		c.Recordings[0].ProcessPeak += more
	}
	d := compared(t, before, after, Options{})
	if d.Verdict != proto.VerdictChanged || d.Counts != (Counts{Changed: 2, Same: 1}) {
		t.Errorf("%s, %+v", d.Summary, d.Counts)
	}
}

func TestAnUpgradeKeepsAStoredVerdict(t *testing.T) {
	after := sweep("b", "590", 600*mib, 128)
	after.Rollout = &proto.Rollout{Verdict: &proto.SweepVerdict{Base: "a", Verdict: proto.VerdictNeedMore}}
	if d := compared(t, sweep("a", "580", 600*mib, 128), after, Options{}); d.Verdict != proto.VerdictNeedMore {
		t.Errorf("against its base: %s", d.Summary)
	}
	if d := compared(t, sweep("c", "580", 600*mib, 128), after, Options{}); d.Verdict != proto.VerdictSame {
		t.Errorf("against another sweep: %s", d.Summary)
	}
}
