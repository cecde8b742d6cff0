package web

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
)

func TestAnswersNameTheGPUsThatTheyDoNotCover(t *testing.T) {
	r := api.Recommendation{NotCovered: []string{"<b>gpu-04</b> needs more"}, OutOfDate: "old results"}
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
