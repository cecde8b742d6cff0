package web

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

func TestAnswersNameTheGPUsThatTheyDoNotCover(t *testing.T) {
	r := api.Recommendation{}.WithWarnings(warning.List{
		warning.New(warning.NotCovered, "<b>gpu-04</b> needs more"), warning.New(warning.OutOfDate, "old results"),
	})
	out := answered{Need: &r, Largest: &api.Largest{At: r}, Both: &api.QuotaComparison{B: r}}
	start := parseViews()["start"]
	for _, part := range []string{"need", "fits", "update"} {
		var page strings.Builder
		err := start.ExecuteTemplate(&page, part, out)
		if err != nil || !strings.Contains(page.String(), "Warning: &lt;b&gt;gpu-04&lt;/b&gt; needs more") || !strings.Contains(page.String(), "Warning: old results") {
			t.Errorf("%s: %v\n%s", part, err, page.String())
		}
	}
}

func TestManyUncoveredGPUsAreOneWarning(t *testing.T) {
	var r api.Recommendation
	for i := range 20 {
		host := fmt.Sprintf("<b>-%d", i)
		r = r.WithWarnings(warning.List{warning.New(warning.NotCovered, host+" needs more")})
		r.NotCoveredGPUs = append(r.NotCoveredGPUs, proto.UncoveredGPU{Host: host})
	}
	var page strings.Builder
	if err := parseViews()["start"].ExecuteTemplate(&page, "need", answered{Need: &r}); err != nil {
		t.Fatal(err)
	}
	text := page.String()
	if strings.Count(text, "Warning") != 1 || strings.Contains(text, "<b>") {
		t.Errorf("want one warning, without the hosts' markup:\n%s", text)
	}
	if !strings.Contains(text, "-2 and 17 more") || !strings.Contains(text, "-19 needs more") {
		t.Errorf("want the first hosts, and then every sentence:\n%s", text)
	}
}
