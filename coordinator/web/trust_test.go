package web

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

func renderAnswer(t *testing.T, part string, r api.Recommendation) string {
	t.Helper()
	var page strings.Builder
	out := answered{Need: &r, Largest: &api.Largest{At: r}, Both: &api.QuotaComparison{B: r}}
	if err := parseViews()["start"].ExecuteTemplate(&page, part, out); err != nil {
		t.Fatal(err)
	}
	return page.String()
}

func TestAnAnswerHasOneVerdictAndSaysEachReasonOnce(t *testing.T) {
	r := api.Recommendation{}.WithWarnings(warning.List{
		warning.New(warning.OutOfDate, "old results"), warning.New(warning.NotCovered, "<b>gpu-04</b> needs more"),
	})
	for _, part := range []string{"need", "fits", "update"} {
		page := renderAnswer(t, part, r)
		for _, want := range []string{"Trusted: ", "Trusted: no", "Cause: &lt;b&gt;gpu-04", "gpu-04", "old results"} {
			if got := strings.Count(page, want); got != 1 {
				t.Errorf("%s has %q %d times:\n%s", part, want, got, page)
			}
		}
	}
}

func TestTheCauseIsTheDoubtToRemoveFirst(t *testing.T) {
	for _, codes := range [][]warning.Code{
		{warning.Untested, warning.BeyondSweep},
		{warning.Untested, warning.BeyondSweep, warning.SweepFailed},
		{warning.BeyondSweep, warning.WithheldVariable},
		{warning.NotCovered, warning.Stale},
		{warning.BuiltIn, warning.OtherCard, warning.StandIn},
	} {
		var r api.Recommendation
		for _, code := range codes {
			r = r.WithWarnings(warning.List{warning.New(code, string(code))})
		}
		if got, want := verdictOn(r).Cause, string(codes[len(codes)-1]); got != want {
			t.Errorf("the cause among %v is %s, want %s", codes, got, want)
		}
	}
}

func TestManyUncoveredGPUsAreOneCause(t *testing.T) {
	var r api.Recommendation
	for i := range 20 {
		host := fmt.Sprintf("<b>-%d", i)
		r = r.WithWarnings(warning.List{warning.New(warning.NotCovered, host+" needs more")})
		r.NotCoveredGPUs = append(r.NotCoveredGPUs, proto.UncoveredGPU{Host: host})
	}
	text := renderAnswer(t, "need", r)
	if strings.Count(text, "Cause") != 1 || strings.Contains(text, "<b>") {
		t.Errorf("want one cause, without the hosts' markup:\n%s", text)
	}
	if !strings.Contains(text, "-2 and 17 more") || !strings.Contains(text, "-19 needs more") {
		t.Errorf("want the first hosts, and then every sentence:\n%s", text)
	}
}

func TestARefusalNamesNoParameter(t *testing.T) {
	refused := &api.Problem{Message: "no measured sweep covers it"}
	refused.AddWayOut(api.WayOut{Finding: "simulated has drivers 580.1", Advice: "ask with", Parameter: "origin"})
	refused.AddWayOut(api.WayOut{Advice: "name one with", Parameter: "gpu"})
	if got := describeRefusal(refused); got != "no measured sweep covers it; simulated has drivers 580.1" {
		t.Errorf("got %q", got)
	}
}

func TestAnUnknownAmountIsNotZero(t *testing.T) {
	var page strings.Builder
	rows := []saving{{Name: "default", Boundary: 200 * proto.GiB, Own: true}}
	if err := parseViews()["run"].ExecuteTemplate(&page, "savings", rows); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{page.String(), renderAnswer(t, "update", api.Recommendation{})} {
		if !strings.Contains(text, ">not known") || strings.Contains(text, ">0<") || strings.Contains(text, ">0 <") {
			t.Errorf("an amount that is not known reads:\n%s", text)
		}
	}
	if !strings.Contains(page.String(), ">204800 MiB<") {
		t.Errorf("a large amount reads:\n%s", page.String())
	}
}
