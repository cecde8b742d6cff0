package diff

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// grow makes one cell need more inside the allocator.
func grow(c *proto.CellReport, by proto.Bytes) {
	c.Boundary.Boundary += by
	c.LowestPass += by
	r := &c.Recordings[0]
	r.PeakAllocated, r.PeakReserved, r.ProcessPeak = r.PeakAllocated+by, r.PeakReserved+by, r.ProcessPeak+by
}

func sectionText(d Document, title string) string {
	for _, s := range d.Report.Sections {
		if s.Title == title {
			return strings.Join(s.Lines, " ")
		}
	}
	return ""
}

func TestConclusions(t *testing.T) {
	for name, c := range map[string]struct {
		context      proto.Bytes
		change       func(cells []proto.CellReport)
		action, want string
	}{
		"nothing":        {600 * mib, func([]proto.CellReport) {}, ActionNone, "Nothing to do: every cap and reserve can stay."},
		"a little noise": {604 * mib, func(cells []proto.CellReport) { grow(&cells[0], 2*mib) }, ActionNone, "Nothing to do: every cap and reserve can stay."},
		"a smaller context hides no cap": {400 * mib, func(cells []proto.CellReport) { grow(&cells[1], 100*mib) }, ActionChange,
			"Raise the cap of L192 B1 from 8470 to 8572 MiB. The reserves can stay."},
		"an old cap overflows the reserve": {660 * mib, func(cells []proto.CellReport) {
			for i := range cells {
				grow(&cells[i], -100*mib)
			}
		}, ActionChange, "Lower all 4 caps by 100 to 102 MiB (L128 B1 from 8390 to 8290 MiB). The reserves can stay."},
		"a cell fails": {600 * mib, func(cells []proto.CellReport) { cells[3].State, cells[3].Boundary = proto.CellFailed, proto.Boundary{} }, ActionChange,
			"Keep esmfold off driver 590 at length 320 with batch size 1 (L320 B1)."},
		"a cell was cancelled": {600 * mib, func(cells []proto.CellReport) {
			cells[3].State, cells[3].Boundary = proto.CellCancelled, proto.Boundary{}
		}, ActionUnknown, "Nothing to do so far. 1 cell could not be checked."},
	} {
		after := sweep("b", "590", c.context, lengths()...)
		c.change(after.Cells)
		r := compared(t, sweep("a", "580", 600*mib, lengths()...), after, Options{}).Report
		if r.Conclusion != c.want || r.Action != c.action || r.Change != "Driver 580 to 590" {
			t.Errorf("%s: %+v, want %q", name, r.Lead, c.want)
		}
	}
}

// Whoever follows the table has a cap above the new boundary, and a reserve that holds that cap and the new context.
func TestFollowingTheReportIsSafe(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		context := proto.Bytes(560+random.IntN(80)) * mib
		after := sweep("b", "590", context, lengths()...)
		for i := range after.Cells {
			grow(&after.Cells[i], proto.Bytes(random.IntN(120)-60)*2*mib)
		}
		d := compared(t, sweep("a", "580", 600*mib, lengths()...), after, Options{})
		for _, l := range d.Report.Limits {
			limit := l.Before.Cap
			if l.ChangeCap {
				limit = l.After.Cap
			}
			if limit < l.After.Boundary || l.reserve() < limit+context+70*mib {
				t.Fatalf("with a context of %v: %+v", context, l)
			}
		}
		if d.Counts.NeedMore+d.Counts.NotCompared > 0 && d.Counts.Changed == 0 || len(d.Repeat) > d.Counts.NeedMore {
			t.Fatalf("certified cells lack a verdict: %+v, %d repeats", d.Counts, len(d.Repeat))
		}
	}
}

func TestCertifiedCellsAreComparedAsTheyAre(t *testing.T) {
	after := sweep("b", "590", 600*mib, lengths()...)
	for i, by := range []proto.Bytes{12, -300, 22, 0} {
		grow(&after.Cells[i], by*mib)
	}
	d := compared(t, sweep("a", "580", 600*mib, lengths()...), after, Options{})
	for i, want := range []proto.VerdictWord{proto.VerdictSame, proto.VerdictChanged, proto.VerdictChanged, proto.VerdictSame} {
		if c := d.Cells[i]; c.Verdict != want || len(d.Repeat) > 0 {
			t.Errorf("%s is %s, want %s; %d repeats: %+v", c.Name(), c.Verdict, want, len(d.Repeat), c.Measures)
		}
	}
}

func TestPinnedFormulas(t *testing.T) {
	before, after := sweep("a", "580", 600*mib, lengths()...), sweep("b", "590", 600*mib, lengths()...)
	top := before.Cells[3].Boundary.Boundary
	for target, bytes := range map[string]proto.Bytes{proto.TargetCap: top + 4*mib, proto.TargetReserve: top + 690*mib} {
		before.Coefficients = append(before.Coefficients, proto.Coefficients{Target: target, Terms: []proto.Term{{Name: "fixed", Value: float64(bytes)}},
			Group:  proto.Group{Workload: before.Cells[0].Workload, GPU: "NVIDIA H200", Driver: "580"},
			Domain: proto.Domain{SeqLen: proto.Range{128, 320}, Batch: proto.Range{1, 1}}})
	}
	if d := compared(t, before, after, Options{}); d.Report.Action != ActionNone || strings.Count(sectionText(d, "Pinned formulas"), "still covers the 4 cells") != 2 {
		t.Errorf("%+v", d.Report)
	}
	grow(&after.Cells[3], 6*mib)
	r := compared(t, before, after, Options{}).Report
	if f := r.Formulas[0]; r.Conclusion != "Pull the new formulas where tools use the old ones." || !slices.Equal(f.TooLow, []string{"L320 B1"}) || f.Shortfall != 2*mib {
		t.Errorf("%s %+v", r.Conclusion, r.Formulas)
	}
}

func TestForecast(t *testing.T) {
	before, after := sideOf(sweep("a", "580", 600*mib, lengths()...)), sideOf(sweep("b", "0.0.0-virtual", 600*mib, lengths()...))
	each(&before, func(c *proto.CellReport) { c.GPU = "NVIDIA GeForce RTX 4090" })
	each(&after, func(c *proto.CellReport) { c.GPU, c.Origin = "NVIDIA GeForce RTX 5090", proto.OriginSimulated })
	before.Longest, after.Longest = func(proto.CellReport) int { return 700 }, func(proto.CellReport) int { return 840 }
	d, err := Sweeps(before, after, Options{})
	if r := d.Report; err != nil || !r.Forecast || r.Change != "Card RTX 4090 to virtual RTX 5090" || !strings.HasPrefix(r.Conclusion, "Forecast: ") ||
		d.Summary != "same (forecast)" || d.Basis.Origin != proto.OriginSimulated {
		t.Fatalf("%v: %s %+v", err, d.Summary, r)
	}
	if gains := sectionText(d, "What you gain"); !strings.Contains(gains, "at B1 goes from 700 to 840") || !strings.Contains(gains, "L128 B1 from 2 to 3") {
		t.Error(gains)
	}
	if _, err := Sweeps(after, before, Options{}); err == nil {
		t.Error("a virtual card was the baseline of a real one")
	}
	each(&after, func(c *proto.CellReport) { c.GPU = "NVIDIA GeForce RTX 3070" })
	if d, _ := Sweeps(before, after, Options{}); !strings.HasPrefix(d.Report.Conclusion, "Forecast: keep esmfold off the RTX 3070 at length 128 with batch size 1 (L128 B1) and in 3 more cells.") {
		t.Errorf("on a card that is too small: %s", d.Report.Conclusion)
	}
}

func TestCellsThatFailOnBothStacksAreCounted(t *testing.T) {
	before, after := sweep("a", "580", 600*mib, lengths()...), sweep("b", "590", 600*mib, lengths()...)
	for _, c := range []*proto.CellReport{&before.Cells[2], &before.Cells[3], &after.Cells[2], &after.Cells[3]} {
		c.State, c.Boundary, c.Reason = proto.CellFailed, proto.Boundary{}, "the script crashed"
	}
	d := compared(t, before, after, Options{})
	const want = "Nothing to do so far. 2 cells failed both before and after."
	if r := d.Report; r.Conclusion != want || r.Action != ActionUnknown {
		t.Errorf("%+v", r.Lead)
	}
	if text := strings.Join(d.Caveats(), "\n"); strings.Count(text, "the script crashed") != 1 || !strings.HasPrefix(text, "L256 B1, L320 B1: ") {
		t.Errorf("a reason that two cells share should be given once:\n%s", text)
	}
}

func TestChunkSizesAreExplained(t *testing.T) {
	for _, chunk := range []int{0, 64} {
		before, after := sweep("a", "580", 600*mib, lengths()...), sweep("b", "590", 600*mib, lengths()...)
		before.Cells[0].ChunkSize, after.Cells[0].ChunkSize = chunk, chunk
		if notes := compared(t, before, after, Options{}).Report.Notes; strings.Contains(strings.Join(notes, " "), "chunk size") != (chunk > 0) {
			t.Errorf("with chunk size %d: %q", chunk, notes)
		}
	}
}

func TestAReportSaysFirstThatItRestsOnAGPUThatDiffers(t *testing.T) {
	after := Side{Report: sweep("b", "590", 1300*mib, lengths()...), OddHosts: []string{"gpu-04"}}
	d, err := Sweeps(Side{Report: sweep("a", "580", 600*mib, lengths()...)}, after, Options{})
	if err != nil || !strings.HasPrefix(d.Report.Conclusion, "These amounts may be wrong: they were measured only on gpu-04") {
		t.Errorf("%q, %v", d.Report.Conclusion, err)
	}
}
