package formulaset

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/proto"
)

const mib = float64(proto.MiB)

func reserve(lengths proto.Range, terms map[string]float64) proto.Coefficients {
	c := proto.Coefficients{Target: proto.TargetReserve, Domain: proto.Domain{SeqLen: lengths, Batch: proto.Range{1, 4}}}
	for _, name := range []string{"fixed", "context", "slack", "BL", "BL2", "BL3"} {
		c.Terms = append(c.Terms, proto.Term{Name: name, Value: terms[name]})
	}
	return c
}

func TestRaisedFormulaHoldsUnderBothDrivers(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	draw := func(lengths proto.Range) proto.Coefficients {
		terms := map[string]float64{"fixed": 1e9, "context": 1e8 * random.Float64()}
		for name, most := range map[string]float64{"slack": 1e7, "BL": 1e6, "BL2": 1e4, "BL3": 50} {
			terms[name] = most * float64(random.IntN(4)) / 3
		}
		return reserve(lengths, terms)
	}
	for range 200 {
		own, others := draw(proto.Range{10, 200}), []proto.Coefficients{draw(proto.Range{1, 120}), draw(proto.Range{121, 300})}
		raised := Raise(own, others)
		for _, c := range append(others, own) {
			for length := max(10, c.Domain.SeqLen[0]); length <= min(200, c.Domain.SeqLen[1]); length++ {
				for batch := 1; batch <= 4; batch++ {
					spare := float64(raised.Bytes(length, batch) - c.Bytes(length, batch))
					if context := termValue(raised, "context") - termValue(c, "context"); context < 0 || spare < context-1 {
						t.Fatalf("at %d x %d, %v is below %v", length, batch, raised.Terms, c.Terms)
					}
				}
			}
		}
	}
}

func TestRaiseWastesLittleAndKeepsTheWeakestCheck(t *testing.T) {
	own := reserve(proto.Range{10, 1000}, map[string]float64{"fixed": 1e8, "context": 6e8, "BL": 1e6})
	other := reserve(proto.Range{10, 1000}, map[string]float64{"fixed": 1e8, "context": 7e8, "BL": 1.1e6})
	own.Checked, other.Checked = &proto.Checked{Runs: 5, Replays: 3}, &proto.Checked{Runs: 2, Misses: 1, Replays: 9}
	raised := Raise(own, []proto.Coefficients{other})
	excess := raised.Bytes(10, 1) - other.Bytes(10, 1)
	if excess > 10 || *raised.Checked != (proto.Checked{Replays: 3, Verdict: proto.CheckUntested}) {
		t.Errorf("%d bytes too many at the small end, and %+v", excess, raised.Checked)
	}
	other.Checked, other.Domain.SeqLen[1] = nil, 999
	if raised := Raise(own, []proto.Coefficients{other}); IsChecked(raised) || own.Terms[1].Value != 6e8 {
		t.Errorf("%+v; the input is now %v", raised.Checked, own.Terms)
	}
}

func TestBreakdownRoundsUp(t *testing.T) {
	small := reserve(proto.Range{1, 9}, map[string]float64{"fixed": 100 * mib, "context": 600*mib + 1, "slack": 5 * mib, "BL2": 0.00123401 * mib})
	large := reserve(proto.Range{10, 19}, map[string]float64{"fixed": 120 * mib, "context": 590 * mib, "slack": 1, "BL": 12345.1 * mib, "BL3": mib / 2})
	small.Checked, small.Model = &proto.Checked{Runs: 1, Replays: 9}, []byte(`{"miss_share":0.05}`)
	large.Checked, large.ResidualMaxRel, large.Notes = &proto.Checked{Replays: 1}, 0.11, []string{"try expandable segments"}
	b := Set{{Target: "process"}, small, large}.Breakdown()
	if b.Context != 601*proto.MiB {
		t.Errorf("got %+v", b)
	}
	got := strings.Join([]string{b.Rows[0].Sum(), b.Rows[1].Sum(),
		DescribeCheck(small), DescribeCheck(large), DescribeCheck(proto.Coefficients{})}, "; ")
	want := "706 + 0.001235*B*L^2; 711 + 12346*B*L + 0.5*B*L^3; " +
		"1 test run; never tested; never tested"
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	ofOneRow := "for " + describeDomain(large.Domain) + ": " + large.Notes[0]
	if len(b.Notes) != 2 || !strings.Contains(b.Notes[0], "5.0 %") || b.Notes[1] != ofOneRow {
		t.Errorf("notes: %q", b.Notes)
	}
	if len(b.Warnings) != 1 || b.Warnings[0] != wording.Untested().Message {
		t.Errorf("warnings: %q", b.Warnings)
	}
	small.Model, small.Notes = nil, large.Notes
	if notes := (Set{small}).Breakdown().Notes; len(notes) > 0 {
		t.Errorf("a checked and tight formula has the notes %q", notes)
	}
}
