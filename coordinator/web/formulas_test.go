package web

import (
	"math"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

func TestCurlLineIsPinned(t *testing.T) {
	c := proto.Coefficients{Target: proto.TargetReserve, Revision: 3, Group: proto.Group{Env: map[string]string{"A": "it's"}}}
	got := formatCurl(httptest.NewRequest("GET", "http://fleet:7400/coefficients", nil), c)
	const start = "curl -s 'http://fleet:7400/v1/formula?"
	for _, want := range []string{start, "env=A%3Dit%27s", "revision=3", "target=reserve"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in %s", want, got)
		}
	}
}

func TestChartHasTheFormulaAndTheRunsOfOneBatch(t *testing.T) {
	const mib = float64(proto.MiB)
	reserve := proto.Coefficients{Target: proto.TargetReserve, Domain: proto.Domain{SeqLen: proto.Range{100, 200}, Batch: proto.Range{2, 2}},
		Terms: []proto.Term{{Name: "fixed", Value: 500 * mib}, {Name: "context", Value: 79.25 * mib}, {Name: "slack", Value: 20 * mib}, {Name: "BL", Value: mib}}}
	run := func(length, batch int, check *proto.Check) api.BoundaryEntry {
		return api.BoundaryEntry{CellReport: proto.CellReport{SeqLen: length, Batch: batch, Check: check, QuotaKind: proto.QuotaAllocator,
			Boundary: proto.Boundary{Boundary: 920 * proto.MiB}}}
	}
	cells := []api.BoundaryEntry{run(200, 2, nil), run(150, 2, &proto.Check{Missed: true}), run(100, 1, nil)}
	groups := fittedOf([]proto.Coefficients{reserve})
	d := coefficientsData{Groups: groups, Chosen: &groups[0], Batch: 2, Breakdown: groups[0].all.Breakdown(),
		Chart: drawFormulas(groups[0].all, 2, cells)}
	capY, _ := strconv.ParseFloat(d.Chart.Cap[strings.LastIndex(d.Chart.Cap, " ")+1:], 64)
	if y := d.Chart.Points[0].Y; y <= 0 || math.Abs(100*capY/side-y) > 0.1 {
		t.Errorf("the cap of 920 MiB does not end at the boundary of 920 MiB: %s, %+v", d.Chart.Cap, d.Chart.Points[0])
	}
	views := parseViews()
	var page strings.Builder
	if err := views["coefficients"].Execute(&page, frame{Data: d}); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]int{"<circle": 2, `class="check missed"`: 1, `activations</th><td class="number">400 MiB`: 1,
		"600 &#43; 1*B*L": 1, "reserve less 80 MiB": 1, `warning">no, never`: 1, ">1000 MiB</text>": 1,
		`context</th><td class="number">80 MiB`: 1, ">0 MiB</text>": 1,
		`100–200</td><td data-label="Batches B">2<`: 1} {
		if got := strings.Count(page.String(), text); got != want {
			t.Errorf("%q occurs %d times, want %d", text, got, want)
		}
	}
}

func TestOnlyWhatMakesTheNumbersUnsafeComesBeforeThem(t *testing.T) {
	for verdict, boxes := range map[string]int{proto.CheckPassed: 0, proto.CheckDraft: 1, proto.CheckUntested: 1} {
		groups := fittedOf([]proto.Coefficients{{
			Target: proto.TargetCap, Origin: proto.OriginSimulated, Checked: &proto.Checked{Verdict: verdict},
			ResidualMaxRel: 0.2, Notes: []string{"it wastes memory"},
		}})
		d := coefficientsData{Groups: groups, Chosen: &groups[0], Breakdown: groups[0].all.Breakdown()}
		d.Warnings = d.Breakdown.Warnings
		var page strings.Builder
		if err := parseViews()["coefficients"].Execute(&page, frame{Data: d}); err != nil {
			t.Fatal(err)
		}
		_, main, _ := strings.Cut(page.String(), "<h1>")
		above, below, _ := strings.Cut(main, "<table")
		if strings.Count(above, `class="notice`) != boxes || !strings.Contains(below, "it wastes memory") {
			t.Errorf("a formula that is %s begins with %s", verdict, above)
		}
	}
}

func TestDefaultSettingsComeFirst(t *testing.T) {
	groups := fittedOf([]proto.Coefficients{{Group: proto.Group{Env: map[string]string{"A": "b"}}}, {Group: proto.Group{ChunkSize: 64}}, {Revision: 7}})
	if len(groups) != 3 || groups[0].Revision != 7 {
		t.Errorf("got %+v", groups)
	}
}

func TestSimulatedBoundaryIsCalledSimulated(t *testing.T) {
	for origin, want := range map[proto.Origin]bool{proto.OriginSimulated: true, proto.OriginMeasured: false} {
		var r answer.Recommendation
		r.Basis = answer.BasisBoundary
		r.Origin = origin
		r.CellState = proto.CellCertified
		if text := basisText(r); strings.Contains(text, "simulated") != want {
			t.Errorf("%s: %s", origin, text)
		}
	}
}
