package lift_test

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/lift"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/advicetest"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/test/viewtest"
	"github.com/oomfleet/oomfleet/proto"
)

// The job needs 10 MiB for each token. It was swept at the lengths 100 and 200, and checked at 180.
var (
	short   = viewtest.Measured(100, 1000)
	long    = viewtest.Measured(200, 2000)
	checked = viewtest.Checked(180, 1800)
	swept   = advicetest.Swept(short, long, checked)
)

// varying returns the sweep after both of its cells have had a run with some MiB less.
func varying(spread int) advicetest.Fleet {
	return advicetest.Swept(
		short.With(viewtest.Run{Cap: 1000, Tensors: 900 - spread}),
		long.With(viewtest.Run{Cap: 2000, Tensors: 1900 - spread}),
		checked,
	)
}

// piece returns a cap for the lengths from 100 to 200 that lies some MiB above the need. Its reserve has 716 more.
func piece(target string, above int) proto.Coefficients {
	c := proto.Coefficients{
		Group:     viewtest.Group(),
		Origin:    viewtest.Origin,
		QuotaKind: proto.QuotaAllocator,
		Target:    target,
		Domain:    proto.Domain{SeqLen: proto.Range{100, 200}, Batch: proto.Range{1, 1}},
		Terms: []proto.Term{
			{Name: "fixed", Value: float64(viewtest.MiB(above))},
			{Name: "BL", Value: float64(viewtest.MiB(10))},
		},
	}
	if target == proto.TargetReserve {
		c.Terms = append(c.Terms, proto.Term{Name: "context", Value: float64(viewtest.MiB(716))})
	}
	return c
}

// open returns a fit of the sweep, with a margin of 20 MiB, in a fleet that may know more by now.
func open(t *testing.T, today advicetest.Fleet) *lift.Group {
	return openWith(t, formulaset.Survey{}, proto.CheckPassed, today)
}

// openWith is open for a fit that has stored more than its needs, or another verdict.
func openWith(t *testing.T, survey formulaset.Survey, verdict string, today advicetest.Fleet) *lift.Group {
	for _, length := range []int{100, 200} {
		need := viewtest.MiB(10 * length)
		size := facts.Size{SeqLen: length, Batch: 1}
		survey.Needs = append(survey.Needs, formulaset.Need{Size: size, Bytes: need, Cap: need + need/100})
	}
	set, err := withVerdict(verdict).WithNeeds(survey)
	if err != nil {
		t.Fatal(err)
	}
	return openSet(set, today)
}

// withVerdict returns the sweep's formulas without any needs, as releases before 0.11.0 stored them.
func withVerdict(verdict string) formulaset.Set {
	set := formulaset.Set{piece(proto.TargetCap, 20), piece(proto.TargetReserve, 20)}
	for i := range set {
		set[i].Model = fmt.Appendf(nil, `{"checked": {"verdict": %q}}`, verdict)
	}
	return set
}

func openSet(set formulaset.Set, today advicetest.Fleet) *lift.Group {
	today.Formulas = set
	fleet := today.Open()
	table := fleet.TableOf(viewtest.Origin, viewtest.Group())
	return lift.Open(fleet, fleet.Open(table, facts.Settings{}).Fits()[0])
}

func TestWhatAFormulaIsServedWith(t *testing.T) {
	for _, row := range []struct {
		name  string
		fleet advicetest.Fleet
		// want has the cap and the reserve at length 150, and the reasons not to trust them.
		want string
	}{
		{"as it was fitted", swept, "1520 2236"},
		{"no margin for a run within its own", advicetest.Swept(short, long, viewtest.Checked(180, 1820)), "1520 2236"},
		{
			"up to the quota of a size that needs more",
			advicetest.Swept(short, long, viewtest.Checked(180, 1900)), "1620 2336 missed",
		},
		{"the noise that runs have shown since", varying(30), "1580 2296"},
		{"the job's growth", swept.WithGrowth(300), "1820 2536 out_of_date"},
		{
			"the context of the largest GPU, in the reserve alone",
			swept.WithGPUs(viewtest.GPU{}, viewtest.GPU{MoreContext: 64}), "1520 2300",
		},
		{"no trust without a check run", advicetest.Swept(short, long), "1520 2236 untested"},
	} {
		served := open(t, row.fleet).Serve()
		limit := served.Target(proto.TargetCap)[0]
		reserve := served.Target(proto.TargetReserve)[0]
		got := fmt.Sprintf("%d %d", limit.Bytes(150, 1)/proto.MiB, reserve.Bytes(150, 1)/proto.MiB)
		for _, reason := range formulaset.Warnings(reserve).Doubts().Reasons() {
			got += " " + string(reason.Code)
		}
		if got != row.want {
			t.Errorf("%s: %s, want %s", row.name, got, row.want)
		}
	}
}

func TestRunsVouchForAnUntestedFormulaOnlyAfterTheNextFit(t *testing.T) {
	for _, served := range openWith(t, formulaset.Survey{}, proto.CheckUntested, swept).Serve() {
		if !formulaset.Warnings(served).Has(warning.Untested) {
			t.Errorf("the %s has the warnings %q", served.Target, formulaset.Warnings(served).Messages())
		}
	}
}

func TestAnUntestedFormulaOfAnOldReleaseWaitsForAFitThatKnowsTheJumps(t *testing.T) {
	jumping := swept
	jumping.Sides = [][]int{{100}, {101, 129, 200}}
	for _, row := range []struct {
		name      string
		verdict   string
		today     advicetest.Fleet
		wantDoubt bool
	}{
		{"untested, without jumps", proto.CheckUntested, swept, false},
		{"untested, with jumps", proto.CheckUntested, jumping, true},
		{"tested, with jumps", proto.CheckPassed, jumping, false},
	} {
		served := openSet(withVerdict(row.verdict), row.today).Serve().Target(proto.TargetCap)[0]
		if warnings := formulaset.Warnings(served); warnings.Has(warning.Untested) != row.wantDoubt {
			t.Errorf("%s: the cap has the warnings %q", row.name, warnings.Messages())
		}
	}
}

func TestAFormulaGetsOnlyTheNoiseThatItsFitLacks(t *testing.T) {
	for included, want := range map[int]int{40: 1540, 60: 1520, 80: 1520} {
		survey := formulaset.Survey{Noise: viewtest.MiB(included)}
		served := openWith(t, survey, proto.CheckPassed, varying(30)).Serve()
		if got := served.Target(proto.TargetCap)[0].Bytes(150, 1); got != viewtest.MiB(want) {
			t.Errorf("a fit with %d MiB of noise gives %s, want %d MiB", included, got, want)
		}
	}
}

func TestAPinNeedsRoomForTheSpreadOfTheRunsAndOnePage(t *testing.T) {
	for _, target := range []string{proto.TargetCap, proto.TargetReserve} {
		for above, want := range map[int]bool{20: false, 30: false, 49: false, 50: true, 80: true} {
			doubts := open(t, varying(30)).ListPinDoubts(piece(target, above))
			if doubts.Trusted() != want {
				t.Errorf("a %s with %d MiB of room has the doubts %q", target, above, doubts.Messages())
			}
		}
	}
}

func TestWhenAPinIsTooLow(t *testing.T) {
	largerContext := swept.WithGPUs(viewtest.GPU{MoreContext: 64})
	for _, row := range []struct {
		name  string
		fleet advicetest.Fleet
		pin   proto.Coefficients
		want  int
	}{
		{"not for lying below the newest fit", swept, piece(proto.TargetCap, 0), 0},
		{"below a need, it lacks the margin too", swept, piece(proto.TargetCap, -2), 22},
		{"after the job has grown", swept.WithGrowth(300), piece(proto.TargetCap, 20), 300},
		{"a reserve, under a larger context", largerContext, piece(proto.TargetReserve, 20), 64},
		{"but not its cap", largerContext, piece(proto.TargetCap, 20), 0},
	} {
		if got := open(t, row.fleet).Lack(row.pin); got != viewtest.MiB(row.want) {
			t.Errorf("%s: it lacks %s, want %d MiB", row.name, got, row.want)
		}
	}
}
